// Reads what people type and paste, including each form that the page prints. A reader throws rather than guess.
import {escapedName, unescaped, utf8} from './bytes.js';

const quotedText = /^"((?:[^"\\]|\\[\s\S])*)"$/;

// readName is the inverse of printedName, of listedName, and of the quoting in the replies of the command line.
export function readName(text) {
  const inside = quotedText.exec(text.trim())?.[1], quoteEscapes = {'\\"': '"', '\\a': '\x07', '\\b': '\b'};
  return unescaped(inside?.replace(/\\[\s\S]/g, pair => quoteEscapes[pair] ?? pair) ?? text.trim());
}

// attempt returns null if a reader throws.
export function attempt(read, text) {
  try { return read(text); } catch { return null; }
}

// namesMeant returns the names that a search may mean exactly: the name that is printed so, and the text itself.
export function namesMeant(text) {
  return text.trim() ? [...new Set([attempt(readName, text), utf8(text), utf8(text.trim())])].filter(name => name !== null) : [];
}

export const literalGlob = bytes => bytes.replace(/[*?[\]\\]/g, '\\$&');

// readGlob returns a pattern of SCAN. Text in double quotes has no wildcards. A backslash that begins no escape, and a
// bracket that is not closed, stand for themselves.
export function readGlob(text) {
  const name = quotedText.test(text.trim()) ? attempt(readName, text) : null;
  if (name !== null) return literalGlob(name);
  return utf8(text.trim()).replace(/\\(?:x[0-9a-fA-F]{2}|[nrt*?[\]\\^-])?|\[(?![\s\S]*\])/g, part => {
    if (part.length === 1) return literalGlob(part);
    return /^\\[xnrt]/.test(part) ? unescaped(part).replace(/[*?[\]\\^-]/, '\\$&') : part;
  });
}

// readSearch is readGlob, but finds a word without wildcards anywhere in a name.
export function readSearch(text) {
  const glob = readGlob(text);
  return glob && !/[*?[]/.test(glob.replace(/\\[\s\S]/g, '')) ? `*${glob}*` : glob;
}

// printedGlob is the inverse of readGlob.
export const printedGlob = glob => escapedName(glob, '\\').replace(/^ | $/g, '\\x20').replace(/^"/, '\\x22');

const dumpLine = /^([0-9a-f]{8}) {2}((?:[0-9a-f]{2} )*[0-9a-f]{2}) {2,}(.*)$|^([0-9a-f]{8}) {2}((?:20 )*20) *$/;

// readHex takes pairs of digits, also as 0x7b, \x7b or 7b:22, and whole lines of the hex view.
export function readHex(text) {
  const lines = text.split('\n').filter(line => line.trim());
  if (lines.some(line => /^[0-9a-f]{8} {2}[0-9a-f]{2}( |$)/.test(line.trimStart()))) return readHexDump(lines);
  if (lines.some(line => /\S {2,}\S/.test(line))) throw new Error('This looks like a part of the hex view. Paste whole lines, or only the pairs of digits.');
  const groups = text.split(/[\s,:]+|\\x/).map(group => group.replace(/^0x(?=.)/i, ''));
  if (!groups.every(group => /^([0-9a-f]{2})*$/i.test(group))) throw new Error('Hex needs two digits for each byte.');
  return groups.join('').replace(/../g, pair => String.fromCharCode(Number.parseInt(pair, 16)));
}

function readHexDump(lines) {
  let all = '', first = null;
  for (const [i, line] of lines.entries()) {
    const [offset, pairs, characters = ''] = dumpLine.exec(line.trimStart())?.slice(1).filter(part => part !== undefined) ?? [];
    const bytes = readHex(pairs ?? '');
    first ??= Number.parseInt(offset, 16);
    if (!pairs || Number.parseInt(offset, 16) !== first + all.length || bytes.replace(/[^ -~]/g, '.').trim() !== characters.trim()) {
      throw new Error(`Line ${i + 1} is not a line of the hex view, or does not follow the line before. To change bytes, keep only the pairs of digits.`);
    }
    all += bytes;
  }
  return all;
}

const secondsOfUnit = [[/^(s|secs?|seconds?)$/i, 1], [/^m$|^[mM]in(ute)?s?$/, 60], [/^(h|hrs?|hours?)$/i, 3600], [/^(d|days?)$/i, 86400], [/^(w|weeks?)$/i, 604800]];
const ttlSecondsMax = 1000 * 365 * 86400;

// readTTL returns seconds, and 0 for no TTL.
export function readTTL(text) {
  const bare = text.trim().replace(/^(TTL|\(integer\))\s+/i, '');
  if (/^(none|no TTL|)$/i.test(bare)) return 0;
  let seconds = 0;
  const rest = (/^\d+$/.test(bare) ? `${bare}s` : bare).replace(/(\d+(?:\.\d\d?)?)\s*([a-z]+)\s*/gi, (_, number, unit) => {
    seconds += Math.round(100 * number) * secondsOfUnit.find(([name]) => name.test(unit))?.[1] / 100;
    return '';
  });
  if (rest || !Number.isInteger(seconds)) throw new Error('Write whole seconds, such as 90, or a time such as 1d 2h 30m. Leave the field empty for no TTL.');
  if (seconds === 0) throw new Error('A TTL of 0 would delete at once. Leave the field empty for no TTL.');
  if (seconds > ttlSecondsMax) throw new Error('The TTL is longer than 1,000 years.');
  return seconds;
}

export function readScore(text) {
  const score = text.trim().replace(/^"(.*)"$/, '$1');
  if (!/^[+-]?(inf(inity)?|(\d+\.?\d*|\.\d+)(e[+-]?\d+)?)$/i.test(score)) throw new Error('A score is a number such as 12, -0.5, 1e6 or inf, without commas.');
  return score;
}

// A browser joins the lines that are pasted into a field of one line, which makes another name of them.
function refuseSeveralLines(event) {
  const input = event.target, text = (event.clipboardData ?? event.dataTransfer)?.getData('text/plain') ?? event.data ?? '';
  if (!(input instanceof HTMLInputElement) || !/[\r\n]/.test(text.trim())) return;
  event.preventDefault();
  input.setCustomValidity('This field takes one line. Write a line break inside a name as \\n.');
  input.reportValidity();
  for (const type of ['input', 'blur']) input.addEventListener(type, () => input.setCustomValidity(''), {once: true});
}

for (const type of ['paste', 'drop', 'beforeinput']) document.addEventListener(type, refuseSeveralLines);
