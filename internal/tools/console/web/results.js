// The tables of FT.SEARCH and FT.AGGREGATE. A highlight is a range of bytes, so no value ever becomes markup.
import {cellBytes, cellPreview, escaped} from './bytes.js';
import {button, counted, element} from './dom.js';

const columnsMax = 32;
// A column is wide if it has a text of more than so many characters.
const narrowLengthMax = 40;

// resultTable takes the names of the columns, and rows of texts or nodes. In a narrow window each row becomes a card.
function resultTable(kind, names, rows) {
  const texts = names.map((_, i) => rows.map(row => row[i]?.textContent ?? row[i] ?? '').filter(Boolean));
  const classes = texts.map(all => all.some(text => text.length > narrowLengthMax) ? 'wide' :
    all.length && all.every(text => /^-?(\d[\d.]*(e[+-]?\d+)?|inf|nan)$/.test(text)) ? 'number' : '');
  const cell = (content, i) => {
    const td = element('td', content?.className === 'vector' ? '' : classes[i], content && element('div', '', content));
    td.dataset.label = names[i];
    td.title = content?.textContent ?? content ?? '';
    return td;
  };
  const head = element('tr', '', ...names.map((name, i) => element('th', classes[i] === 'number' ? 'number' : '', name)));
  return element('div', 'scroll', element('table', `rows results of-${kind}`, element('thead', '', head),
    element('tbody', '', ...rows.map(row => element('tr', '', ...names.map((_, i) => cell(row[i], i)))))));
}

// aggregateTable takes a browse.Table.
export function aggregateTable({columns, rows, moreColumns}) {
  if (!rows.length) return [];
  if (!columns.length) return [element('p', 'note', 'The rows have no properties. LOAD adds fields to them.')];
  const table = resultTable('aggregate', columns.map(cell => cellPreview(cell, true)), rows.map(row => row.map(cell => cell && cellPreview(cell))));
  return moreColumns ? [table, element('p', 'note', `Only the first ${columns.length} properties are shown.`)] : [table];
}

export const rowCount = ({rows, moreRows}) => (moreRows ? 'the first ' : '') + counted(rows.length, 'row');

// excerptText takes a browse.Excerpt.
function excerptText(excerpt) {
  const bytes = cellBytes(excerpt), parts = [excerpt.offset ? '…' : ''];
  let shown = 0;
  for (const [from, to] of excerpt.marks ?? []) {
    parts.push(escaped(bytes.slice(shown, from)), element('mark', '', escaped(bytes.slice(from, to))));
    shown = to;
  }
  return element('span', '', ...parts, escaped(bytes.slice(shown)), excerpt.offset + bytes.length < excerpt.bytes && '…');
}

// distanceNames are the names under which a query returns distances.
function distanceNames(query, fields) {
  const named = [...query.matchAll(/(?:\bAS\s+|\$YIELD_DISTANCE_AS\s*:\s*)([^\s\];}]+)/gi)].map(match => match[1]);
  return [...named, ...fields.filter(field => field.type === 'VECTOR').map(field => `__${cellPreview(field.name, true)}_score`)];
}

// vectorCell shows the first three numbers.
function vectorCell(excerpt, findSimilar) {
  const numbers = cellBytes(excerpt).split(', ');
  return element('span', 'vector', button('Find similar', findSimilar, 'quiet'), numbers.slice(0, 3).join(', '), numbers.length > 3 && ', …');
}

// matchCells returns the cells of a browse.Match, by the names of their columns.
function matchCells(match, fields, onJSON, findSimilar) {
  const cells = new Map(match.fields.map(([name, value]) => [cellPreview(name, true), cellPreview(value)]));
  const indexed = new Map();
  for (const excerpt of match.indexed.filter(({field}) => fields[field])) {
    const field = fields[excerpt.field], name = cellPreview(field.name, true), identifier = cellPreview(field.identifier, true);
    const member = onJSON ? identifier.replace(/^\$\./, '') : identifier;
    // Of several values in a JSON document the server returns only the first, so without marks the document's own member says more.
    if (field.type === 'VECTOR') indexed.set(name, vectorCell(excerpt, () => findSimilar(match, field)));
    else if (!onJSON || excerpt.marks) indexed.set(name, excerptText(excerpt));
    else if (/\*|\.\./.test(identifier)) continue;
    else indexed.set(name, /^[^"]/.test(cells.get(member) ?? '') ? cells.get(member) : excerptText(excerpt));
    cells.delete(member);
  }
  for (const [name, text] of cells) indexed.set(indexed.has(name) ? `${name} (stored)` : name, text);
  return indexed;
}

// matchTable has columns for the key, the distances, the fields of the index, and the other fields.
export function matchTable({query, onJSON}, matches, fields, keyLink, findSimilar) {
  const rows = matches.map(match => matchCells(match, fields, onJSON, findSimilar)), found = new Set(rows.flatMap(row => [...row.keys()]));
  const order = [...distanceNames(query, fields), ...fields.map(field => cellPreview(field.name, true)), ...found];
  const names = [...new Set(order)].filter(name => found.has(name)).slice(0, columnsMax);
  const table = resultTable('documents', ['Key', ...names], matches.map((match, i) => [keyLink(match.key), ...names.map(name => rows[i].get(name))]));
  const cut = found.size > names.length || matches.some(match => match.fieldCount > match.fields.length);
  return cut ? [table, element('p', 'note', 'Some documents have more fields. A key opens its whole document.')] : [table];
}
