// The dialog in which names and values are viewed and edited.
import {escaped, hex, hexDump, indentedJSON, plainText, readable, unescaped, unhex, utf8} from './bytes.js';
import {$, button, element, say, select} from './dom.js';

const hexPageBytes = 4096;

// viewer shows bytes as text, JSON or hex. offset is their position in the whole value.
export function viewer(bytes, offset = 0) {
  const json = indentedJSON(bytes), text = element('pre', 'content'), pager = element('div', 'bar');
  const showHex = from => {
    text.textContent = hexDump(bytes.slice(from, from + hexPageBytes), offset + from, innerWidth < 760 ? 8 : 16);
    if (bytes.length <= hexPageBytes) return;
    pager.replaceChildren(Object.assign(button('Previous 4 KiB', () => showHex(from - hexPageBytes)), {disabled: from === 0}),
      Object.assign(button('Next 4 KiB', () => showHex(from + hexPageBytes)), {disabled: from + hexPageBytes >= bytes.length}));
  };
  const choose = format => {
    for (const tab of tabs) tab.ariaPressed = tab.textContent === format;
    text.dataset.format = format;
    pager.replaceChildren();
    if (format === 'Hex') showHex(0);
    else text.textContent = format === 'JSON' ? json : readable(bytes);
  };
  const tabs = ['Text', 'JSON', 'Hex'].map(format => Object.assign(button(format, () => choose(format)), {disabled: format === 'JSON' && json === null}));
  choose(/^[[{]/.test(json) ? 'JSON' : 'Text');
  return element('div', 'viewer', element('div', 'formats', ...tabs), text, pager);
}

const codecs = {
  text: {write: plainText, read: utf8},
  escaped: {write: bytes => escaped(bytes, '\n'), read: unescaped},
  hex: {write: hex, read: unhex},
};

// bytesField edits bytes in a format that loses none of them. Its read() throws if the input is malformed.
export function bytesField(label, bytes = '', rows = 1) {
  const format = select(`Format of ${label}`, {text: 'Text', escaped: 'Text with \\x escapes', hex: 'Hex'});
  const input = Object.assign(element('textarea'), {rows, spellcheck: false, ariaLabel: label, autocapitalize: 'none'});
  let current;
  const write = (value, wanted) => {
    current = format.value = codecs[wanted].write(value) === null ? 'escaped' : wanted;
    input.value = codecs[current].write(value);
  };
  const read = () => codecs[current].read(input.value);
  format.onchange = () => {
    try {
      write(read(), format.value);
    } catch (error) {
      format.value = current;
      say($('dialog-problem'), error.message);
    }
  };
  input.onkeydown = event => {
    if (event.key !== 'Enter' || rows > 1 && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    input.form.requestSubmit();
  };
  write(bytes, 'text');
  return Object.assign(element('div', 'field', element('div', 'bar', element('span', 'label', label), format), input), {read});
}

// openDialog stays open, with the user's input, if submit throws. Without submit the dialog only shows something.
export function openDialog(title, content, action, submit) {
  const accept = $('dialog-accept');
  $('dialog-title').textContent = title;
  $('dialog-content').replaceChildren(...content.filter(Boolean));
  say($('dialog-problem'), '');
  say(accept, action);
  accept.className = /^(Delete|Remove)/.test(action) ? 'primary danger' : 'primary';
  $('dialog-cancel').textContent = submit ? 'Cancel' : 'Close';
  $('dialog-form').onsubmit = async event => {
    event.preventDefault();
    if (!submit || accept.disabled) return;
    accept.disabled = true;
    try {
      await submit();
      closeDialog();
    } catch (error) {
      say($('dialog-problem'), error.message);
    }
    accept.disabled = false;
  };
  $('dialog').showModal();
  ($('dialog-content').querySelector('textarea, input') || $('dialog-cancel')).focus();
}

export function closeDialog() {
  $('dialog').close();
  for (const id of ['dialog-title', 'dialog-content']) $(id).replaceChildren();
}

$('dialog-cancel').onclick = closeDialog;
