// The dialogs that change a key. Each names its key, and sends what the user has seen of it, so that the server can refuse.
import {postChange} from './api.js';
import {cellBytes, cellPreview, printedName} from './bytes.js';
import {openDialog} from './dialog.js';
import {$, checkbox, element, select} from './dom.js';
import {bytesField, fileField, scoreField, ttlField, valueField} from './editor.js';

// types has, for each type, what its length counts, its columns, and the labels of a new element's name and value.
// The elements of a type without those labels cannot be edited. A type without a noun has no length.
const summarized = label => ({label, columns: ['Property', 'Value']});
export const types = {
  string: {noun: 'byte', added: ['', 'Value']},
  hash: {noun: 'field', columns: ['Field', 'Value'], added: ['Field', 'Value']},
  list: {noun: 'element', columns: ['Index', 'Element'], added: ['', 'Element']},
  set: {noun: 'member', columns: ['Member'], added: ['', 'Member']},
  zset: {noun: 'member', columns: ['Member', 'Score'], added: ['Member', 'Score']},
  stream: {noun: 'entry', columns: ['ID', 'Fields'], added: ['Field', 'Value']},
  'ReJSON-RL': {label: 'JSON', noun: 'byte', added: ['', 'Document']},
  trietype0: {label: 'suggestions', noun: 'suggestion', columns: ['Best suggestions', 'Payload']},
  'MBbloom--': summarized('Bloom'), MBbloomCF: summarized('cuckoo'), 'CMSk-TYPE': summarized('count-min'),
  'TopK-TYPE': summarized('top-k'), 'TDIS-TYPE': summarized('t-digest'),
};

export const isDocument = key => key.type === 'ReJSON-RL';

// editedBase64Max is browse.ValueBytesMax in base64. A longer value is an upload.
const editedBase64Max = Math.floor((512 << 10) / 3) * 4;

export const databaseBadge = database => element('span', 'badge database', `db${database}`);
const target = key => element('p', 'target', databaseBadge(key.database), element('code', '', printedName(key.name)));

async function edit(key, request) {
  await postChange(request.value?.length > editedBase64Max ? 'upload' : 'edit', {database: key.database, key: btoa(key.name), type: key.type, ...request});
  const detail = {key, request, shown: null};
  $('browser').dispatchEvent(new CustomEvent('keyedited', {detail}));
  await detail.shown; // until then, the buttons behind the dialog would name the key as it was before the edit
}

// editSeenKey asks for an action that the server refuses if the key has changed. A key that never stops changing needs a way out.
function editSeenKey(key, title, content, action, request) {
  const anyway = Object.assign(checkbox(`${action} even though the key has changed`), {hidden: true});
  openDialog(title, [target(key), ...content, anyway], action, async () => {
    const fields = await request();
    try {
      if (fields) await edit(key, {...fields, version: anyway.control.checked ? null : key.version});
    } catch (error) {
      if (error.changed) anyway.hidden = false;
      throw error;
    }
  });
}

export const deleteKey = key => editSeenKey(key, 'Delete this key?', [], 'Delete', () => ({action: 'delete'}));

export function renameKey(key) {
  const name = bytesField('New name', key.name);
  editSeenKey(key, 'Rename this key', [name, element('p', 'note', 'The TTL is kept. An existing key is never overwritten.')], 'Rename', () => {
    const renamed = name.read();
    return renamed !== key.name && {action: 'rename', name: btoa(renamed)};
  });
}

export function uploadValue(key) {
  const file = fileField('File');
  editSeenKey(key, 'Replace this value with a file', [file, element('p', 'note', 'Up to 16 MiB. The TTL is kept.')], 'Upload',
    async () => ({action: 'replace', value: btoa(await file.read())}));
}

const millisLeft = (key, ttlMillis) => ttlMillis > 0 ? Math.max(ttlMillis - (Date.now() - key.loadedAt), 1) : 0;

export function setTTL(key) {
  const ttl = ttlField(millisLeft(key, key.ttlMillis));
  editSeenKey(key, 'TTL of this key', [ttl], 'Save', () => ttl.read() !== null && {action: 'expire', seconds: ttl.read()});
  ttl.input.select();
}

// rowTarget shows the element of a row. The index alone would not say which element of a list that is.
const rowTarget = (key, row) => element('pre', 'content', key.type === 'list' ? `${cellPreview(row[0])}: ${cellPreview(row[1])}` : cellPreview(row[0], true));

const seenRow = row => ({name: row[0].data, seen: row.at(-1).digest, seenBytes: row.at(-1).bytes, seenRow: row[0].rowDigest});

export function setRowTTL(key, row) {
  const ttl = ttlField(millisLeft(key, row[0].ttlMillis));
  editSeenKey(key, `TTL of this ${types[key.type].noun}`, [rowTarget(key, row), ttl], 'Save', () => ttl.read() !== null &&
    {action: 'expire-element', ...seenRow(row), expiresAtMillis: row[0].expiresAtMillis, seconds: ttl.read()});
  ttl.input.select();
}

export function changeValue(key, row) {
  const old = row.at(-1), label = types[key.type].added[1], field = key.type === 'zset' ? scoreField(cellBytes(old)) : valueField(label, cellBytes(old), 10, isDocument(key));
  const note = element('p', 'note', 'The TTL is kept. Saving fails if another client has changed this value.');
  editSeenKey(key, `Edit this ${label.toLowerCase()}`, [row.length > 1 && rowTarget(key, row), field, note], 'Save',
    async () => ({action: 'change', name: key.type === 'string' || isDocument(key) ? '' : row[0].data, value: btoa(await field.read()), seen: old.digest}));
}

export function removeRow(key, row) {
  const last = key.length === 1 && key.type !== 'stream' && element('p', 'note', 'It is the last one, so the key is deleted too.');
  editSeenKey(key, `Remove this ${types[key.type].noun}?`, [rowTarget(key, row), last], 'Remove', () => ({action: 'remove', ...seenRow(row)}));
}

// elementFields are the inputs for a new element, and read() their part of the request.
function elementFields(type) {
  const [nameLabel, valueLabel] = types[type].added, name = nameLabel && bytesField(nameLabel), value = type === 'zset' ? scoreField() : valueField(valueLabel, '', 6, isDocument({type}));
  return Object.assign(element('div', 'fields', name, value), {read: async () => ({name: btoa(name ? name.read() : ''), value: btoa(await value.read())})});
}

export function addElement(key) {
  const fields = elementFields(key.type);
  editSeenKey(key, `Add ${types[key.type].noun}`, [fields], 'Add', async () => ({action: 'add', ...await fields.read()}));
}

export function createKey(database) {
  const editable = Object.keys(types).filter(t => types[t].added);
  const name = bytesField('Name'), type = select('Type', Object.fromEntries(editable.map(t => [t, types[t].label || t]))), first = element('div');
  type.onchange = () => first.replaceChildren(elementFields(type.value));
  type.onchange();
  openDialog(`New key in database ${database}`, [name, element('label', 'bar', element('span', 'label', 'Type'), type), first], 'Create', async () => {
    const key = {database, name: name.read(), type: type.value};
    if (!key.name) throw new Error('The key needs a name.');
    await edit(key, {action: 'create', ...await first.firstChild.read()});
  });
}
