// The left half of the key browser: the search, and the tree of prefixes and keys.
import {post, profile, usableDatabase} from './api.js';
import {deleteByPattern, followDeletion, forgetDeletion} from './bulkdelete.js';
import {listedName, printedName, unescaped, utf8} from './bytes.js';
import {$, amount, button, counted, duration, element, keptInTab, pages, say} from './dom.js';
import {createKey, types} from './edits.js';
import {attempt, literalGlob, namesMeant, readSearch} from './typed.js';
import {closeKey, openKey, typeBadge} from './value.js';

// entriesMax is browse.EntriesMax: see browse.Slice for why the sums are exact.
const entriesMax = 200;
// A scan that the user has not asked for pauses after so many keys.
const unaskedKeysMax = 1e6;

// query is the search that the tree shows, scanning the level whose scan the progress line is about, and selected the open key.
let query = null, root = null, scanning = null, selected = null;

// A Level is a page of the entries below one prefix. A level has a scan of its own.
class Level {
  list = element('ul', 'level');
  children = new Map(); // the open levels below, by the ID of their entry

  constructor(prefix) {
    this.prefix = prefix;
    this.turnTo([{after: '', before: 0}]);
  }

  // turnTo prepares the last of the pages. A page begins after an ID, and behind so many keys.
  turnTo(pageStarts) {
    Object.assign(this, {pageStarts, entries: [], cursor: '0', done: false, run: null, scanned: 0, total: 0, keys: 0, bytes: 0, warnings: []});
    this.children.clear();
  }

  async scan(keysMax = Infinity) {
    stopScan();
    const run = {};
    this.run = run;
    scanning = this;
    say($('scan-problem'), '');
    try {
      while (!this.done && this.scanned < keysMax) {
        this.draw();
        const slice = await post('scan', {...query, prefix: btoa(this.prefix), after: btoa(this.pageStarts.at(-1).after), cursor: this.cursor});
        if (this.run !== run) return;
        this.add(slice);
      }
    } catch (error) {
      if (this.run !== run) return;
      say($('scan-problem'), error.message);
    }
    this.run = null;
    this.draw();
    if (this.done && this.entries.length === 1 && this.entries[0].id[0] === 'p' && !this.children.size) this.toggle(this.entries[0], keysMax);
  }

  add(slice) {
    for (const sum of ['scanned', 'total', 'keys', 'bytes']) this[sum] += slice[sum];
    const byID = new Map(this.entries.map(entry => [entry.id, entry]));
    for (const entry of slice.entries || []) {
      const id = atob(entry.id), known = id[0] === 'p' && byID.get(id);
      byID.set(id, known ? {id, keys: known.keys + entry.keys, bytes: known.bytes + entry.bytes} : {...entry, id});
    }
    this.entries = [...byID.values()].sort((a, b) => (a.id[0] === b.id[0] ? a.id < b.id : a.id[0] === 'p') ? -1 : 1).slice(0, entriesMax);
    Object.assign(this, {cursor: slice.cursor, done: slice.cursor === '0', measured: slice.measured});
    this.warnings.push(...slice.warnings || []);
    if (this.warnings.length) say($('scan-problem'), this.warnings.join(' '));
  }

  // update corrects a listed key, and the sums above it, without another scan. It returns the change of the sums.
  update(key) {
    const rest = key.name.slice(this.prefix.length), gone = key.type === 'none';
    const entry = this.entries.find(({id}) => id === `k${rest}` || id[0] === 'p' && rest.startsWith(id.slice(1)));
    let change = entry && this.children.get(entry.id)?.update(key);
    if (entry?.id[0] === 'k') {
      change = gone ? {keys: -1, bytes: -entry.bytes} : {keys: 0, bytes: this.measured ? (key.bytes ?? entry.bytes) - entry.bytes : 0};
      Object.assign(entry, {type: key.type, ttlMillis: Math.max(key.ttlMillis, 0)});
    }
    if (!change) return null;
    for (const sums of [this, entry]) Object.assign(sums, {keys: sums.keys + change.keys, bytes: sums.bytes + change.bytes});
    this.draw();
    return change;
  }

  toggle(entry, keysMax) {
    const open = this.children.get(entry.id);
    if (open && scanning.prefix.startsWith(open.prefix)) {
      stopScan();
      scanning = this;
    }
    if (!this.children.delete(entry.id)) {
      const below = new Level(this.prefix + entry.id.slice(1));
      this.children.set(entry.id, below);
      below.scan(keysMax);
    }
    this.draw();
  }

  row(entry) {
    const name = entry.id.slice(1), isPrefix = entry.id[0] === 'p', below = this.children.get(entry.id), whole = this.prefix + name;
    const row = button(isPrefix ? element('span', 'twist') : typeBadge(entry.type || 'key'), () => isPrefix ? this.toggle(entry) : choose(whole), 'entry');
    row.append(element('span', 'name', listedName(name.slice(0, 300)) || '(empty)'),
      element('span', 'note', isPrefix ? counted(entry.keys, 'key') : entry.ttlMillis && `TTL ${duration(entry.ttlMillis)}` || ''),
      element('span', 'note size', this.measured && amount(entry.bytes, 'bytes')));
    Object.assign(row, {title: entry.cut ? 'The name is longer than 8 KiB. Use a client to read this key.' : printedName(whole), disabled: Boolean(entry.cut)});
    row.dataset.id = btoa(entry.id);
    if (isPrefix) row.ariaExpanded = Boolean(below);
    else nameRow(row, whole);
    return element('li', '', row, below?.list);
  }

  draw() {
    const focused = document.activeElement.parentNode?.parentNode === this.list && document.activeElement.dataset.id;
    const listed = this.entries.reduce((sum, entry) => sum + entry.keys, this.pageStarts.at(-1).before);
    const more = this.entries.length === entriesMax && this.keys > listed;
    const turn = (label, pageStarts) => button(label, () => {
      this.turnTo(pageStarts);
      this.scan();
    });
    const footer = [
      this.pageStarts.length > 1 && turn('Previous', this.pageStarts.slice(0, -1)),
      more && this.done && turn('Next', [...this.pageStarts, {after: this.entries.at(-1).id, before: listed}]),
      more && element('span', 'note', `${counted(this.keys - listed, 'more key')}`),
      !this.done && !this.run && button('Incomplete: continue the scan', () => this.scan()),
      this.done && !this.keys && element('span', 'note', $('exact').firstChild ? 'No other keys match.' : 'No keys match.'),
    ].filter(Boolean);
    this.list.replaceChildren(...this.entries.filter(entry => entry.keys > 0).map(entry => this.row(entry)), ...footer.length ? [element('li', 'bar', ...footer)] : []);
    if (focused) [...this.list.children].find(li => li.firstChild.dataset.id === focused)?.firstChild.focus();
    drawProgress();
  }
}

function drawProgress() {
  const {run, done, scanned, total} = scanning, share = total ? Math.min(scanned / total, 0.99) : 0;
  const progress = total ? `${Math.floor(100 * share)}% of ${counted(total, 'key')}` : counted(scanned, 'key');
  const found = counted(root.keys, 'key') + (root.measured ? `, ${amount(root.bytes, 'bytes')}` : '') + (root.done ? '' : ' so far');
  $('found').textContent = done ? found : `${found} · ${run ? 'scanning' : 'stopped at'} ${progress}`;
  Object.assign($('progress'), {hidden: done, value: share});
  say($('stop'), done ? '' : run ? 'Stop' : 'Continue');
  $('unmeasured').hidden = root.measured !== false;
}

function stopScan() {
  if (!scanning?.run) return;
  scanning.run = null;
  scanning.draw();
}

// nameRow makes a row that of a key, and marks the row if that key is open.
function nameRow(row, name) {
  row.keyName = name;
  row.ariaCurrent = name === selected ? 'true' : null;
  return row;
}

function markSelected(name) {
  selected = name;
  for (const row of $('finder').querySelectorAll('.entry:not([aria-expanded])')) nameRow(row, row.keyName);
}

function choose(name) {
  markSelected(name);
  openKey(query.database, name);
}

// browseKey turns from another page to a key.
export function browseKey(database, name) {
  $('database').value = database;
  pages.browser.show();
  if (query.database !== database) search(unaskedKeysMax);
  choose(name);
  location.hash = '#browser';
}

// findExact lists the keys that have exactly the name that was searched for, and may open the only one. It needs no scan.
async function findExact(text, open) {
  const asked = query, names = namesMeant(text);
  const answers = await Promise.all(names.map(name => post('key', {database: asked.database, key: btoa(name), typeOnly: true}).catch(() => ({type: 'none'}))));
  if (query !== asked) return;
  const found = names.map((name, i) => ({name, type: answers[i].type})).filter(({type}) => type !== 'none');
  $('exact').replaceChildren(...found.map(({name, type}) => {
    const row = nameRow(button(typeBadge(type), () => choose(name), 'entry'), name);
    row.append(element('span', 'name', listedName(name.slice(0, 300))), element('span', 'note', 'exact name'));
    return row;
  }));
  root.draw();
  if (open && found.length === 1) choose(found[0].name);
}

function search(keysMax, openExact = false) {
  stopScan();
  const database = Number($('database').value), text = $('pattern').value, separator = $('separator').value;
  if (query?.database !== database) {
    selected = null;
    closeKey();
  }
  keptInTab.set('browser database', database);
  query = {database, pattern: btoa(readSearch(text)), type: $('type').value, separator: btoa(attempt(unescaped, separator) ?? utf8(separator))};
  root = new Level('');
  $('exact').replaceChildren();
  $('tree').replaceChildren(root.list);
  root.scan(keysMax);
  findExact(text, openExact);
}

$('search').onsubmit = event => {
  event.preventDefault();
  search(Infinity, true);
};
$('type').append(...Object.entries(types).map(([value, {label}]) => Object.assign(element('option', '', label || value), {value})));
$('database').onchange = $('type').onchange = () => search(unaskedKeysMax);
$('stop').onclick = () => scanning.run ? stopScan() : scanning.scan();
$('new-key').onclick = () => createKey(query.database);
$('delete-keys').onclick = () => {
  const text = $('pattern').value, exact = namesMeant(text).find(name => name === selected || [...$('exact').children].some(row => row.keyName === name));
  deleteByPattern(query.database, exact === undefined ? readSearch(text) : literalGlob(exact), query.type);
};
$('browser').addEventListener('keysdeleted', () => search(unaskedKeysMax));
$('browser').addEventListener('keyedited', ({detail: {key, request}}) => {
  if (!query || request.action !== 'create' && request.action !== 'rename') return;
  selected = request.action === 'create' ? key.name : atob(request.name);
  search(unaskedKeysMax);
});
$('browser').addEventListener('keyread', ({detail: key}) => {
  if (key.database !== query?.database) return;
  if (key.type === 'none') [...$('exact').children].find(row => row.keyName === key.name)?.remove();
  root.update(key);
});

pages.browser = {
  // begin keeps the database, unless the user may no longer use it.
  begin() {
    const database = usableDatabase(keptInTab.get('browser database'));
    $('database').replaceChildren(...profile.databases.map(n => new Option(`db${n}`, n, n === database, n === database)));
    if (query && query.database !== database) search(unaskedKeysMax);
  },
  show() {
    if (root) return;
    search(unaskedKeysMax);
    followDeletion();
  },
  hide: stopScan,
  forget() {
    stopScan();
    forgetDeletion();
    query = root = scanning = selected = null;
    for (const id of ['tree', 'exact', 'found']) $(id).replaceChildren();
    $('search').reset();
    closeKey();
  },
};
