// The fields in which names, values, scores and TTLs are entered. The read() of a field throws if its input is malformed.
import {binaryString, escaped, hex, indentedJSON, listedName, plainText, unescaped, utf8, visibleJSON} from './bytes.js';
import {amount, button, element, exactDuration, say, select, textInput} from './dom.js';
import {attempt, readHex, readName, readScore, readTTL} from './typed.js';

// transferBytesMax is browse.TransferBytesMax.
export const transferBytesMax = 16 << 20;

const codecs = {
  text: {write: plainText, read: utf8},
  escaped: {write: (bytes, oneLine) => escaped(bytes, oneLine ? '' : '\n'), read: unescaped},
  hex: {write: hex, read: readHex},
};

// doubtAbout returns a question, and the other meaning, if text may not be meant as it is typed.
function doubtAbout(text, isName) {
  const typed = utf8(text), printed = attempt(isName || text.startsWith('"') ? readName : unescaped, text);
  if (isName && text !== text.trim()) return {question: 'The name begins or ends with white space.', answer: 'Remove it', bytes: utf8(text.trim()), again: true};
  if (printed !== null && printed !== typed && (isName || indentedJSON(typed) === null)) {
    return {question: `This may be written as the console prints it, with ${text.includes('\\') ? 'escapes' : 'quotes'}.`, answer: 'Read it as printed', bytes: printed};
  }
  if (isName && listedName(typed.replace(/[\\"]/g, '_')) !== text.replace(/[\\"]/g, '_')) return {question: `The name has invisible characters: ${listedName(typed)}`};
  return null;
}

function textArea(label, rows) {
  const input = Object.assign(element('textarea'), {rows, spellcheck: false, ariaLabel: label, autocapitalize: 'none'});
  input.onkeydown = event => {
    if (event.key !== 'Enter' || event.isComposing || rows > 1 && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    input.form.requestSubmit();
  };
  return input;
}

// bytesField edits bytes in a format that loses none of them. A field of one row is for a name.
export function bytesField(label, bytes = '', rows = 1) {
  const format = select(`Format of ${label}`, {text: 'Text', escaped: 'Text with \\x escapes', hex: 'Hex'});
  const input = textArea(label, rows), notice = element('div', 'bar caution'), isName = rows === 1;
  // meantAsTyped is set once the user has said so, or if the stored value itself looks printed.
  let current, meantAsTyped = false;
  // chosen is the format that the user has asked for. The field uses escapes by itself where text would lose bytes.
  // insertionWaits is set while the user is asked about pasted text.
  let chosen = 'text', insertionWaits = false;
  const doubt = () => current === 'text' && !meantAsTyped ? doubtAbout(input.value, isName) : null;
  const write = (value, wanted) => {
    current = format.value = codecs[wanted].write(value) === null || wanted === 'text' && isName && value.includes('\n') ? 'escaped' : wanted;
    input.value = codecs[current].write(value, isName);
    meantAsTyped = insertionWaits = false;
    meantAsTyped = doubt() !== null;
    notice.replaceChildren();
  };
  const settle = change => () => {
    change();
    notice.replaceChildren();
    input.focus();
  };
  const read = () => {
    if (insertionWaits) throw new Error('Say how the pasted text is meant.');
    const open = doubt();
    if (!open) return codecs[current].read(input.value);
    const takeOther = () => {
      write(open.bytes, 'text');
      if (open.again) meantAsTyped = false;
    };
    notice.replaceChildren(element('span', 'grow', open.question), ...open.answer ? [button(open.answer, settle(takeOther))] : [],
      button('Keep it as typed', settle(() => { meantAsTyped = true; })));
    throw new Error(`Say how the ${label.toLowerCase()} is meant.`);
  };
  format.onchange = () => {
    try {
      const wanted = format.value;
      write(codecs[current].read(input.value), wanted);
      chosen = wanted;
    } catch (error) {
      format.value = current;
      notice.replaceChildren(error.message);
    }
  };
  const clear = () => {
    chosen = 'text';
    write('', chosen);
  };
  const escapesUnasked = () => current === 'escaped' && chosen !== current;
  const leaveEscapes = () => {
    current = format.value = 'text';
    meantAsTyped = false;
  };
  // holdBack is called before text replaces the selection. Escapes that the user has not asked for end with the value that needed
  // them. Within that value, pasted backslashes may be meant either way, so the text waits for an answer.
  const holdBack = text => {
    const {selectionStart: start, selectionEnd: end} = input;
    if (escapesUnasked() && end - start === input.value.length) leaveEscapes();
    if (!escapesUnasked() || text.length < 2 || !text.includes('\\')) return false;
    const insert = shown => settle(() => {
      input.setRangeText(shown, start, end, 'end');
      insertionWaits = false;
    });
    notice.replaceChildren(element('span', 'grow', 'This field shows escapes, and the pasted text has backslashes.'),
      button('Keep the backslashes', insert(escaped(utf8(text), '\n'))), button('Read them as escapes', insert(text.replaceAll('\r', '\\r'))));
    insertionWaits = true;
    return true;
  };
  input.onbeforeinput = event => {
    if (event.data && holdBack(event.data)) event.preventDefault();
  };
  input.oninput = () => {
    insertionWaits = false;
    notice.replaceChildren();
  };
  // A text area would turn CR and CR LF into LF.
  input.onpaste = event => {
    const pasted = event.clipboardData.getData('text/plain');
    if (current === 'hex' || isName || !pasted.includes('\r')) return;
    event.preventDefault();
    if (holdBack(pasted)) return;
    const shown = text => current === 'text' ? escaped(utf8(text), '\n') : text.replaceAll('\r', '\\r');
    const before = shown(input.value.slice(0, input.selectionStart) + pasted);
    input.value = before + shown(input.value.slice(input.selectionEnd));
    input.setSelectionRange(before.length, before.length);
    current = format.value = 'escaped';
    input.oninput();
  };
  write(bytes, 'text');
  const head = element('div', 'bar', element('span', 'label', label), format);
  return Object.assign(element('div', 'field', head, input, notice), {read, input, format, head, clear});
}

// fileField reads a file as it is, byte for byte.
export function fileField(label) {
  const input = Object.assign(element('input'), {type: 'file', ariaLabel: label});
  const read = async () => {
    const [file] = input.files;
    if (!file) throw new Error('Choose a file.');
    if (file.size > transferBytesMax) throw new Error(`The file is larger than ${amount(transferBytesMax, 'bytes')}. Use hyperkv cli -x.`);
    return binaryString(new Uint8Array(await file.arrayBuffer()));
  };
  return Object.assign(element('div', 'field', input), {read, input});
}

// documentField edits JSON, which has escapes of its own and needs no format.
function documentField(label, bytes, rows) {
  const input = Object.assign(textArea(label, rows), {value: visibleJSON(bytes)}), format = element('span', 'note', 'JSON');
  const head = element('div', 'bar', element('span', 'label', label), format);
  return Object.assign(element('div', 'field', head, input), {read: () => utf8(input.value), input, format, head});
}

// valueField is a bytesField or a documentField that also takes a file. Its read() may return a promise.
export function valueField(label, bytes, rows, isDocument) {
  const typed = (isDocument ? documentField : bytesField)(label, bytes, rows), file = fileField(`${label} from a file`);
  const useFile = wanted => {
    file.hidden = !wanted;
    typed.input.hidden = typed.format.hidden = wanted;
    toggle.textContent = wanted ? 'Type instead' : 'Upload a file';
  };
  const toggle = button('', () => useFile(file.hidden), 'quiet');
  typed.head.insertBefore(toggle, typed.format);
  file.input.onchange = () => useFile(true);
  useFile(false);
  return Object.assign(element('div', 'field', typed, file), {read: () => file.hidden ? typed.read() : file.read()});
}

export function scoreField(score = '') {
  const input = Object.assign(textArea('Score', 1), {value: score});
  return Object.assign(element('label', 'field', element('span', 'label', 'Score'), input), {read: () => readScore(input.value)});
}

// ttlField's read() returns seconds, 0 for no TTL, and null if the user has left a TTL as it was.
export function ttlField(millisLeft) {
  const input = Object.assign(textInput('TTL'), {placeholder: 'no TTL', value: millisLeft > 0 ? exactDuration(millisLeft) : ''}), meaning = element('span', 'note');
  let touched = false;
  const explain = () => {
    const seconds = attempt(readTTL, input.value);
    say(meaning, seconds ? `Expires on ${new Date(Date.now() + 1000 * seconds).toLocaleString()}.` : 'Seconds, or a time such as 1d 2h 30m. Leave it empty for no TTL.');
  };
  input.oninput = () => {
    touched = true;
    explain();
  };
  const initial = input.value;
  explain();
  return Object.assign(element('label', 'field', element('span', 'label', 'TTL from now'), input, meaning),
    {input, read: () => touched || !initial || input.value !== initial ? readTTL(input.value) : null});
}
