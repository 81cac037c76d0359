// Shows a value as text or hex, or decoded, and saves it as a file.
import {post} from './api.js';
import {byteArray, escaped, hexDump, indentedJSON, plainText, readable, visibleJSON} from './bytes.js';
import {amount, button, element, say} from './dom.js';
import {drawTree} from './tree.js';

const hexPageBytes = 4096;

// viewer shows bytes, which begin at an offset of a value. If they are not the whole value, source is the value's
// browse.FetchRequest. A JSON document folds.
export function viewer(bytes, offset = 0, source = null, folds = false) {
  const json = source ? null : indentedJSON(bytes), text = element('pre', 'content'), pager = element('div', 'bar'), problem = element('p', 'caution');
  let chosen;
  const showHex = from => {
    text.textContent = hexDump(bytes.slice(from, from + hexPageBytes), offset + from, innerWidth < 760 ? 8 : 16);
    if (bytes.length <= hexPageBytes) return;
    pager.replaceChildren(Object.assign(button('Previous 4 KiB', () => showHex(from - hexPageBytes)), {disabled: from === 0}),
      Object.assign(button('Next 4 KiB', () => showHex(from + hexPageBytes)), {disabled: from + hexPageBytes >= bytes.length}));
  };
  // starts are the offsets of the decoded pages, up to the one to show.
  const showDecoded = async (choice, starts) => {
    const start = starts.at(-1);
    try {
      const page = await post('decode', {...source ? {source} : {data: btoa(bytes)}, format: choice.format, offset: start});
      if (chosen !== choice) return;
      const data = atob(page.data || ''), end = start + data.length, paged = data.length < page.bytes;
      text.textContent = page.formats.at(-1) === 'gzip' ? readable(data) : visibleJSON(data);
      text.scrollTop = 0;
      const turn = (label, to, disabled) => paged ? [Object.assign(button(label, () => showDecoded(choice, to)), {disabled})] : [];
      pager.replaceChildren(...turn('Previous', starts.slice(0, -1), start === 0), ...turn('Next', [...starts, end], end >= page.bytes),
        element('span', 'note', `${page.formats.join(', then ')}: ${paged ? `${amount(start, 'bytes')} to ${amount(end, 'bytes')} of ` : ''}${amount(page.bytes, 'bytes')} decoded`));
    } catch (error) {
      if (chosen !== choice) return;
      choose('Text');
      if (!choice.guessed || choice.format !== 'MessagePack') say(problem, error.message);
    }
  };
  const choose = (format, guessed = false) => {
    chosen = {format, guessed};
    for (const tab of tabs) tab.ariaPressed = tab.textContent === format;
    text.dataset.format = format;
    pager.replaceChildren();
    say(problem, '');
    if (format === 'Hex') showHex(0);
    else if (format === 'Text') text.textContent = readable(bytes);
    else if (format === 'JSON' && folds) drawTree(json, text, pager);
    else if (format === 'JSON' && !source) text.textContent = json;
    else {
      text.textContent = 'Decoding…';
      showDecoded(chosen, [0]);
    }
  };
  // The first bytes say what a value may be. A page that has not loaded them lets the server try.
  const blind = source && (offset > 0 || !bytes), gzip = offset === 0 && bytes.startsWith('\x1f\x8b');
  const possible = {Text: true, JSON: source ? !gzip : json !== null, Hex: true, gzip: gzip || blind, MessagePack: !gzip && (bytes !== '' || blind)};
  const tabs = Object.keys(possible).map(format => Object.assign(button(format, () => choose(format)), {disabled: !possible[format]}));
  choose(offset > 0 ? 'Text' : guessFormat(bytes, source ? bytes.trimStart() : json), true);
  return element('div', 'viewer', element('div', 'formats', ...tabs), problem, text, pager);
}

// largeDocumentViewer loads a document that the key's page has not brought along.
export function largeDocumentViewer(source) {
  const text = element('pre', 'content', 'Loading…'), bar = element('div', 'bar');
  post('download', source).then(data => drawTree(new TextDecoder().decode(byteArray(atob(data))), text, bar))
    .catch(error => text.replaceWith(element('p', 'caution', error.message)));
  return element('div', 'viewer', text, bar);
}

function guessFormat(bytes, json) {
  if (bytes.startsWith('\x1f\x8b')) return 'gzip';
  if (/^[[{]/.test(json)) return 'JSON';
  return /^[\x80-\x9f\xdc-\xdf]/.test(bytes) && plainText(bytes) === null ? 'MessagePack' : 'Text';
}

// download saves bytes, or else the value of a source, in a file that is named after the parts.
async function download(nameParts, bytes, source, extension, showProgress) {
  const pieces = source ? [] : [byteArray(bytes)];
  for (let offset = 0; source && offset < source.bytes; offset += pieces.at(-1).length) {
    showProgress(offset / source.bytes);
    pieces.push(byteArray(atob(await post('download', {...source, offset}))));
    if (source.type !== 'string') break; // only a string comes in pieces
  }
  const href = URL.createObjectURL(new Blob(pieces, {type: 'application/octet-stream'}));
  const name = nameParts.map(part => escaped(part.slice(0, 80))).join('-').replace(/[^\p{L}\p{N}_.-]+/gu, '_');
  Object.assign(element('a'), {href, download: `${name.replace(/^[._]+/, '') || 'value'}.${extension}`}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

// downloadButton shows the progress on itself, and a failure in the element problem.
export function downloadButton(nameParts, bytes, source, problem, extension = 'bin') {
  const self = button('Download', async () => {
    self.disabled = true;
    say(problem, '');
    await download(nameParts, bytes, source, extension, share => { self.textContent = `${Math.floor(100 * share)}%`; }).catch(error => say(problem, error.message));
    Object.assign(self, {disabled: false, textContent: 'Download'});
  });
  return self;
}
