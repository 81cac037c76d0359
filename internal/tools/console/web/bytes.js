// Names and values are arbitrary bytes. The page holds them as binary strings, one character per byte, as atob returns them.
import {amount} from './dom.js';

export function binaryString(array) {
  const parts = [];
  for (let i = 0; i < array.length; i += 8192) parts.push(String.fromCharCode.apply(null, array.subarray(i, i + 8192)));
  return parts.join('');
}

export function byteArray(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
}

export const utf8 = text => binaryString(new TextEncoder().encode(text));

const strictDecoder = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});

// decoded returns null for bytes that are not UTF-8.
function decoded(bytes) {
  try { return strictDecoder.decode(byteArray(bytes)); } catch { return null; }
}

const hexOf = c => c.charCodeAt(0).toString(16).padStart(2, '0');
const hexEscapes = bytes => Array.from(bytes, c => `\\x${hexOf(c)}`).join('');
const namedEscapes = {'\n': '\\n', '\r': '\\r', '\t': '\\t', '\\': '\\\\'};

// invisible matches controls, and characters that hide text or turn its direction.
const invisible = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;
const notPlainASCII = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;

// escaped writes invisible characters, invalid bytes and backslashes as redis-cli does, except for those in keep.
export function escaped(bytes, keep = '') {
  return bytes.replace(notPlainASCII, part => {
    if (keep.includes(part)) return part;
    const character = part.length > 1 ? decoded(part) : null;
    return namedEscapes[part] || (character && !invisible.test(character) ? character : hexEscapes(part));
  });
}

export function unescaped(text) {
  return utf8(text).replace(/\\(x[0-9a-fA-F]{2}|[\s\S]?)/g, (all, code) => {
    const byte = code.length === 3 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : Object.keys(namedEscapes).find(c => namedEscapes[c] === all);
    if (byte === undefined) throw new Error('A backslash must begin \\\\, \\n, \\r, \\t or \\x with two hex digits.');
    return byte;
  });
}

const quotedName = text => `"${text.replaceAll('"', '\\"')}"`;

// escapedName also escapes the spaces that look like the plain one.
export const escapedName = (bytes, keep) => escaped(bytes, keep).replace(/(?! )\p{Zs}/gu, space => hexEscapes(utf8(space)));

// listedName is for lists. It has quotes only if the name would not be read back without them.
export const listedName = bytes => /^[ "]| $/.test(bytes) ? quotedName(escapedName(bytes)) : escapedName(bytes);

// printedName is also one word for the command line.
export function printedName(bytes) {
  const text = escapedName(bytes);
  return /^$|^#$|[ "'\\]/.test(text) ? quotedName(text) : text;
}

const previewBytes = 200;

// cellBytes and cellPreview take a browse.Cell.
export const cellBytes = cell => atob(cell.data || '');

export function cellPreview(cell, isName = false) {
  const text = (isName ? listedName : escaped)(cellBytes(cell).slice(0, previewBytes));
  return cell.bytes > previewBytes ? `${text}… (${amount(cell.bytes, 'bytes')})` : text;
}

// plainText returns null for bytes that a text area would change or hide.
export function plainText(bytes) {
  const text = decoded(bytes);
  return text === null || invisible.test(text.replace(/[\n\t]/g, '')) ? null : text;
}

export const readable = bytes => plainText(bytes) ?? escaped(bytes, '\n\t');

export const hex = bytes => Array.from(bytes, hexOf).join(' ');

export function hexDump(bytes, offset, width) {
  const lines = [];
  for (let i = 0; i < bytes.length; i += width) {
    const part = bytes.slice(i, i + width);
    lines.push(`${(offset + i).toString(16).padStart(8, '0')}  ${hex(part).padEnd(3 * width)} ${part.replace(/[^ -~]/g, '.')}`);
  }
  return lines.join('\n');
}

const jsonIndentsMax = 20;

export const escapeInvisible = json => json.replace(new RegExp(`(?!\\n)${invisible.source}`, 'gu'),
  c => c.split('').map(half => `\\u${half.charCodeAt(0).toString(16).padStart(4, '0')}`).join(''));

// visibleJSON is for a page that the server has indented.
export const visibleJSON = bytes => escapeInvisible(decoded(bytes) ?? escaped(bytes, '\n'));

// indentedJSON returns null for what is not JSON. It copies the tokens, because parsing would round large numbers.
export function indentedJSON(bytes) {
  const text = decoded(bytes);
  try { JSON.parse(text ?? ''); } catch { return null; }
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(Math.min(depth, jsonIndentsMax))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') depth++;
    if (token === '}' || token === ']') depth--;
    if (token[0] === '"') return escapeInvisible(token);
    if (token === ':') return ': ';
    if ('{[,'.includes(token) && token.length === 1) return token + newLine();
    return token === '}' || token === ']' ? newLine() + token : token.replace(/\s/g, '');
  });
}
