// The right half of the key browser: one key, a page of its value, and the edits.
import {post} from './api.js';
import {escaped} from './bytes.js';
import {$, amount, button, counted, duration, element, select} from './dom.js';
import {bytesField, openDialog, viewer} from './editor.js';

const previewCharacters = 200;

// types has, for each type, what its length counts, its columns, and the labels of a new element's name and value.
const types = {
  string: {noun: 'byte', added: ['', 'Value']},
  hash: {noun: 'field', columns: ['Field', 'Value'], added: ['Field', 'Value']},
  list: {noun: 'element', columns: ['Index', 'Element'], added: ['', 'Element']},
  set: {noun: 'member', columns: ['Member'], added: ['', 'Member']},
  zset: {noun: 'member', columns: ['Member', 'Score'], added: ['Member', 'Score']},
  stream: {noun: 'entry', columns: ['ID', 'Fields'], added: ['Field', 'Value']},
};

// opened is the key that is shown: its database, its name, and the cursors of the pages up to the one that is shown.
let opened = null;

export const typeBadge = type => element('span', `badge ${type}`, type);

export function closeKey() {
  opened = null;
  $('browser').classList.remove('opened');
  $('key').replaceChildren(element('p', 'empty', 'Select a key to see its value.'));
}

export async function openKey(database, name, cursors = ['']) {
  const key = {database, name, cursors};
  opened = key;
  let content;
  try {
    Object.assign(key, await post('key', {database, key: btoa(name), cursor: cursors.at(-1)}));
    announce(key);
    content = key.type === 'none' ? [element('p', 'empty', 'This key does not exist. It may have expired or been deleted.')] :
      [keyFacts(key), mergeState(key.merge), keyActions(key), valuePage(key), valuePager(key)];
  } catch (error) {
    content = [element('p', 'caution', error.message)];
  }
  if (opened !== key) return;
  const title = element('div', 'bar title', button('‹ Keys', closeKey, 'back'), types[key.type] && typeBadge(key.type), element('h2', '', escaped(name) || '(empty name)'));
  $('key').replaceChildren(title, ...content.filter(Boolean));
  $('browser').classList.add('opened');
}

const reopen = (key, cursors = key.cursors) => openKey(key.database, key.name, cursors);

// announce tells the tree what is now known of a key.
const announce = key => $('browser').dispatchEvent(new CustomEvent('keyread', {detail: key}));

async function edit(key, request) {
  await post('edit', {database: key.database, key: btoa(key.name), type: key.type, ...request});
  if (request.action === 'create') $('browser').dispatchEvent(new Event('keycreated'));
  if (request.action !== 'delete') return reopen(key);
  announce({...key, type: 'none'});
  closeKey();
}

function keyFacts(key) {
  const facts = {
    TTL: key.ttlMillis === null ? undefined : key.ttlMillis < 0 ? 'none' : duration(key.ttlMillis),
    Memory: key.bytes === null ? undefined : amount(key.bytes, 'bytes'),
    Length: counted(key.length, types[key.type]?.noun || 'element'),
    Encoding: key.encoding, Shard: key.shard, Slot: key.slot, Leader: key.leader, 'Merges as': key.merge?.type || undefined,
  };
  return element('dl', 'facts', ...Object.entries(facts).filter(([, value]) => value !== undefined)
    .map(([name, value]) => element('div', '', element('dt', '', name), element('dd', '', value))));
}

function mergeState(merge) {
  if (!merge?.metadata) return null;
  const state = merge.metadata.length > 1 ? 'has CRDT metadata of recent writes' : 'settled, no CRDT metadata of its own';
  return element('details', 'merge', element('summary', '', `Merge state: ${state}`), element('pre', 'content', merge.metadata.join('\n')));
}

function keyActions(key) {
  const page = key.rows?.[0]?.[0], whole = key.type === 'string' && page?.bytes === key.length;
  const change = key.type === 'string' ? button('Edit', () => changeValue(key, [page]), 'primary') : button(`Add ${types[key.type]?.noun}`, () => addElement(key), 'primary');
  if (key.type === 'string' && !whole) Object.assign(change, {disabled: true, title: 'Strings of up to 512 KiB can be edited here.'});
  return element('div', 'bar actions', types[key.type] && change, button('Set TTL', () => setTTL(key)), button('Reload', () => reopen(key)),
    button('Delete', () => openDialog('Delete this key?', [element('pre', 'content', escaped(key.name))], 'Delete', () => edit(key, {action: 'delete'})), 'danger'));
}

const bytesOf = cell => atob(cell.data || '');

function preview(cell) {
  const bytes = bytesOf(cell), text = escaped(bytes.slice(0, previewCharacters));
  return cell.bytes > previewCharacters ? `${text}… (${amount(cell.bytes, 'bytes')})` : text;
}

function valuePage(key) {
  if (key.problem) return element('p', 'caution', key.problem);
  if (key.type === 'string') return viewer(bytesOf(key.rows[0][0]), Number(key.cursors.at(-1)));
  if (!key.rows) return element('p', 'empty', 'This page is empty.');
  const fields = row => row.slice(1).map((cell, i) => (i % 2 ? ': ' : i ? ', ' : '') + preview(cell)).join('');
  const tableRow = row => {
    const texts = key.type === 'stream' ? [preview(row[0]), fields(row)] : row.map(preview), whole = row.every(cell => cell.digest);
    return element('tr', '', ...texts.map(text => element('td', 'data', text)), element('td', 'number',
      button('View', () => viewRow(key, row)),
      key.type !== 'stream' && Object.assign(button('Edit', () => changeValue(key, row)), {disabled: !whole}),
      Object.assign(button('Remove', () => removeRow(key, row), 'danger'), {disabled: key.type === 'list' ? !whole : !row[0].digest})));
  };
  return element('table', `rows of-${key.type}`, element('thead', '', element('tr', '', ...[...types[key.type].columns, ''].map(name => element('th', '', name)))),
    element('tbody', '', ...key.rows.map(tableRow)));
}

function valuePager(key) {
  if (!key.next && key.cursors.length === 1) return null;
  return element('div', 'bar pager', Object.assign(button('Previous', () => reopen(key, key.cursors.slice(0, -1))), {disabled: key.cursors.length === 1}),
    element('span', 'note', `Page ${key.cursors.length}`), Object.assign(button('Next', () => reopen(key, [...key.cursors, key.next])), {disabled: !key.next}));
}

function viewRow(key, row) {
  const view = cell => [!cell.digest && element('p', 'caution', `Too large to load here: ${amount(cell.bytes, 'bytes')}.`), viewer(bytesOf(cell))];
  const content = key.type === 'stream' ? row.slice(1).flatMap((cell, i) => i % 2 ? view(cell) : element('p', 'label', preview(cell))) :
    view(key.type === 'zset' ? row[0] : row.at(-1));
  openDialog(key.type === 'set' || key.type === 'zset' ? 'Member' : preview(row[0]), content, '');
}

const nameOfRow = (key, row) => key.type === 'string' ? '' : row[0].data;

function changeValue(key, row) {
  const old = row.at(-1), field = bytesField(types[key.type].added[1], bytesOf(old), key.type === 'zset' ? 1 : 10);
  openDialog(`Edit ${row.length > 1 ? preview(row[0]) : escaped(key.name)}`, [field, element('p', 'note', 'The TTL is kept. Saving fails if another client has changed this value.')],
    'Save', () => edit(key, {action: 'change', name: nameOfRow(key, row), value: btoa(field.read()), seen: old.digest}));
}

function removeRow(key, row) {
  openDialog(`Remove this ${types[key.type].noun}?`, [element('pre', 'content', preview(key.type === 'list' ? row[1] : row[0]))], 'Remove',
    () => edit(key, {action: 'remove', name: row[0].data, seen: row.at(-1).digest}));
}

// elementFields are the inputs for a new element, and read() their part of the request.
function elementFields(type) {
  const [nameLabel, valueLabel] = types[type].added, name = nameLabel && bytesField(nameLabel), value = bytesField(valueLabel, '', type === 'zset' ? 1 : 6);
  return Object.assign(element('div', 'fields', name, value), {read: () => ({name: btoa(name ? name.read() : ''), value: btoa(value.read())})});
}

function addElement(key) {
  const fields = elementFields(key.type);
  openDialog(`Add to ${escaped(key.name)}`, [fields], 'Add', () => edit(key, {action: 'add', ...fields.read()}));
}

export function createKey(database) {
  const name = bytesField('Name'), type = select('Type', Object.fromEntries(Object.keys(types).map(t => [t, t]))), first = element('div');
  type.onchange = () => first.replaceChildren(elementFields(type.value));
  type.onchange();
  openDialog(`New key in database ${database}`, [name, element('label', 'bar', element('span', 'label', 'Type'), type), first], 'Create',
    () => edit({database, name: name.read(), type: type.value, cursors: ['']}, {action: 'create', ...first.firstChild.read()}));
}

function setTTL(key) {
  const input = Object.assign(element('input'), {type: 'number', min: 1, step: 1, placeholder: 'no TTL', value: key.ttlMillis > 0 ? Math.ceil(key.ttlMillis / 1000) : ''});
  openDialog(`TTL of ${escaped(key.name)}`, [element('label', 'field', element('span', 'label', 'Seconds from now'), input), element('p', 'note', 'Leave it empty to remove the TTL.')],
    'Save', () => edit(key, {action: 'expire', seconds: Number(input.value)}));
  input.select();
}
