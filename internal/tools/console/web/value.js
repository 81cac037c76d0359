// The right half of the key browser: one key, and a page of its value.
import {post} from './api.js';
import {cellBytes, cellPreview, printedName} from './bytes.js';
import {openDialog} from './dialog.js';
import {$, amount, button, counted, duration, element, textInput} from './dom.js';
import {transferBytesMax} from './editor.js';
import {addElement, changeValue, databaseBadge, deleteKey, isDocument, removeRow, renameKey, setRowTTL, setTTL, types, uploadValue} from './edits.js';
import {groupsView} from './groups.js';
import {namesMeant, readSearch} from './typed.js';
import {downloadButton, largeDocumentViewer, viewer} from './viewer.js';

// opened is the key that is shown: its database, its name, the cursors of the pages up to the one that is shown, the text
// that is searched for in it, and the choice in its consumer groups if those are shown.
let opened = null;

export const typeBadge = type => element('span', `badge ${type}`, types[type]?.label || type);

export function closeKey() {
  opened = null;
  $('browser').classList.remove('opened');
  $('key').replaceChildren(element('p', 'empty', 'Select a key to see its value.'));
}

export async function openKey(database, name, {cursors = [''], sought = '', groups = null} = {}) {
  const key = {database, name, cursors, sought, groups};
  opened = key;
  let content;
  try {
    await loadPage(key);
    if (opened !== key) return;
    announce(key);
    content = key.type === 'none' ? [element('p', 'empty', 'This key does not exist. It may have expired or been deleted.')] :
      [keyFacts(key), mergeState(key.merge), ...keyActions(key), streamTabs(key),
        ...key.groups && key.type === 'stream' ? [groupsView(key, key.groups, id => viewEntry(key, id))] : [memberSearch(key), valuePage(key), valuePager(key)]];
  } catch (error) {
    content = [element('p', 'caution', error.message), element('div', 'bar', button('Reload', () => reopen(key, {cursors: [''], sought: ''})))];
  }
  if (opened !== key) return;
  const searching = document.activeElement.id === 'member-search';
  const title = element('div', 'bar title', button('‹ Keys', closeKey, 'back'), types[key.type] && typeBadge(key.type), element('h2', '', printedName(name)), databaseBadge(database));
  $('key').replaceChildren(title, ...content.filter(Boolean));
  $('browser').classList.add('opened');
  if (searching) $('member-search')?.focus();
}

// loadPage goes on while a search in a huge collection has found nothing, until another key is opened.
async function loadPage(key) {
  const request = {database: key.database, key: btoa(key.name), pattern: btoa(readSearch(key.sought)), names: namesMeant(key.sought).map(name => btoa(name))};
  let page = await post('key', {...request, cursor: key.cursors.at(-1)}), scanned = 0;
  while (opened === key && page.unordered && !page.rows && page.next && !page.problem) {
    scanned += page.scanned;
    $('member-count')?.replaceChildren(`searching: ${Math.min(Math.floor(100 * scanned / page.length), 99)}%`);
    page = await post('key', {...request, cursor: page.next});
  }
  Object.assign(key, page, {loadedAt: Date.now()});
}

const reopen = (key, change) => openKey(key.database, key.name, {...key, ...change});

// announce tells the tree what is now known of a key.
const announce = key => $('browser').dispatchEvent(new CustomEvent('keyread', {detail: key}));

function showEdited({key, request}) {
  if (request.action === 'create') return openKey(key.database, key.name);
  if (request.action === 'delete') announce({...key, type: 'none'});
  if (opened?.database !== key.database || opened.name !== key.name) return;
  if (request.action === 'delete') return closeKey();
  if (request.action === 'rename') return openKey(key.database, atob(request.name));
  return reopen(key, request.action === 'replace' ? {cursors: ['']} : {});
}

$('browser').addEventListener('keyedited', ({detail}) => { detail.shown = showEdited(detail); });
$('browser').addEventListener('keysdeleted', () => opened && reopen(opened));

function keyFacts(key) {
  const facts = {
    TTL: key.ttlMillis === null ? undefined : key.ttlMillis < 0 ? 'none' : duration(key.ttlMillis),
    Memory: key.bytes === null ? undefined : amount(key.bytes, 'bytes'),
    Length: types[key.type]?.noun && counted(key.length, types[key.type].noun),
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

// sourceOf is the browse.FetchRequest for a value that the page has not loaded whole.
const sourceOf = (key, bytes, name = '') => ({database: key.database, key: btoa(key.name), type: key.type, name, bytes, version: key.version});
const stringSource = key => key.rows[0][0].bytes === key.length ? null : sourceOf(key, key.length);
const documentSource = key => key.rows[0][0].digest ? null : sourceOf(key, key.length);

function keyActions(key) {
  const problem = Object.assign(element('p', 'caution'), {hidden: true}), page = key.rows?.[0]?.[0];
  const source = page && (isDocument(key) ? documentSource(key) : key.type === 'string' && stringSource(key));
  const own = key.type !== 'string' && !isDocument(key) ? [types[key.type]?.added && button(`Add ${types[key.type].noun}`, () => addElement(key), 'primary')] : [
    Object.assign(button('Edit', () => changeValue(key, [page]), 'primary'), page && !source ? {} : {disabled: true, title: 'Values of up to 512 KiB can be edited here.'}),
    page && downloadButton([key.name], cellBytes(page), source, problem, isDocument(key) ? 'json' : 'bin'), button('Upload', () => uploadValue(key))];
  return [element('div', 'bar actions', ...own, button('Set TTL', () => setTTL(key)), button('Rename', () => renameKey(key)), button('Reload', () => reopen(key)),
    button('Delete', () => deleteKey(key), 'danger')), problem];
}

function streamTabs(key) {
  if (key.type !== 'stream') return null;
  const tab = (label, groups) => Object.assign(button(label, () => reopen(key, {groups})), {ariaPressed: !groups === !key.groups});
  return element('div', 'formats', tab('Entries', null), tab('Consumer groups', {}));
}

function memberSearch(key) {
  if (!['hash', 'set', 'zset', 'trietype0'].includes(key.type)) return null;
  const noun = types[key.type].noun, placeholder = key.type === 'trietype0' ? 'A prefix' : `A ${noun}, a word or a pattern`;
  const input = Object.assign(textInput(`Search ${noun}s`), {id: 'member-search', type: 'search', className: 'grow', value: key.sought, placeholder});
  const count = key.unordered ? 'too large to sort' : key.sought.trim() && key.matches !== undefined ? `${key.matches.toLocaleString('en')} found` : '';
  const onsubmit = event => {
    event.preventDefault();
    reopen(key, {sought: input.value, cursors: ['']});
  };
  return Object.assign(element('form', 'bar', input, Object.assign(element('span', 'note', count), {id: 'member-count'}), element('button', '', 'Find')), {onsubmit});
}

const disabledUnless = whole => whole ? {} : {disabled: true, title: 'This needs the whole name or value, which is too large to be loaded here.'};

function valuePage(key) {
  if (key.problem) return element('p', 'caution', key.problem);
  if (isDocument(key)) return documentSource(key) ? largeDocumentViewer(documentSource(key)) : viewer(cellBytes(key.rows[0][0]), 0, null, true);
  if (key.type === 'string') return viewer(cellBytes(key.rows[0][0]), Number(key.cursors.at(-1)), stringSource(key));
  if (!key.rows) return element('p', 'empty', key.sought.trim() ? `No ${key.cursors.length > 1 ? 'more ' : ''}${types[key.type].noun}s match.` : 'This page is empty.');
  const expiring = key.type === 'hash' || key.type === 'set', withTTLs = key.rows.some(row => row[0].ttlMillis), editable = types[key.type].added;
  const fields = row => row.slice(1).map((cell, i) => (i % 2 ? ': ' : i ? ', ' : '') + cellPreview(cell)).join('');
  const tableRow = row => {
    const texts = key.type === 'stream' ? [cellPreview(row[0]), fields(row)] : row.map((cell, i) => cellPreview(cell, i === 0)), whole = row.every(cell => cell.digest);
    return element('tr', '', ...texts.map(text => element('td', 'data', text)),
      withTTLs && element('td', 'number ttl', row[0].ttlMillis ? duration(row[0].ttlMillis) : 'none'),
      element('td', 'number row-actions',
        button('View', () => viewRow(key, row)),
        editable && key.type !== 'stream' && Object.assign(button('Edit', () => changeValue(key, row)), disabledUnless(whole)),
        expiring && Object.assign(button('TTL', () => setRowTTL(key, row)), disabledUnless(row[0].digest)),
        editable && Object.assign(button('Remove', () => removeRow(key, row), 'danger'), disabledUnless(row[0].digest))));
  };
  const head = element('tr', '', ...types[key.type].columns.map(name => element('th', '', name)), withTTLs && element('th', 'number', 'TTL'), element('th'));
  return element('table', `rows of-${key.type}`, element('thead', '', head), element('tbody', '', ...key.rows.map(tableRow)));
}

function valuePager(key) {
  if (!key.next && key.cursors.length === 1) return null;
  const turn = (label, cursors, disabled) => Object.assign(button(label, () => reopen(key, {cursors})), {disabled});
  return element('div', `bar pager of-${key.type}`, turn('Previous', key.cursors.slice(0, -1), key.cursors.length === 1),
    element('span', 'note', `Page ${key.cursors.length}`), turn('Next', [...key.cursors, key.next], !key.next));
}

function viewRow(key, row) {
  const view = cell => {
    const fetchable = !cell.digest && row[0].digest && (key.type === 'hash' || key.type === 'list') && cell.bytes <= transferBytesMax;
    const source = fetchable ? sourceOf(key, cell.bytes, row[0].data) : null, problem = Object.assign(element('p', 'caution'), {hidden: true});
    const names = row.length > 1 && key.type !== 'zset' ? [key.name, cellBytes(row[0])] : [key.name];
    return [!cell.digest && element('p', 'caution', `Too large to show here${source ? ' as text or hex' : ''}: ${amount(cell.bytes, 'bytes')}.`), viewer(cellBytes(cell), 0, source),
      (cell.digest || source) && element('div', 'bar', downloadButton(names, cellBytes(cell), source, problem)), problem];
  };
  const content = key.type === 'stream' ? row.slice(1).flatMap((cell, i) => i % 2 ? view(cell) : element('p', 'label', cellPreview(cell))) :
    view(key.type === 'zset' ? row[0] : row.at(-1));
  openDialog(key.type === 'set' || key.type === 'zset' ? 'Member' : cellPreview(row[0], true), content, '');
}

async function viewEntry(key, id) {
  const page = await post('key', {database: key.database, key: btoa(key.name), names: [btoa(id)]}).catch(error => ({problem: error.message}));
  if (opened !== key || $('dialog').open) return;
  if (page.type === 'stream' && page.rows) viewRow(key, page.rows[0]);
  else openDialog(id, [element('p', 'caution', page.problem || 'This entry has been deleted from the stream.')], '');
}
