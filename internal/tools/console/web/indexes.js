// The Search page: the indexes of a database, and queries in one of them.
import {post, profile, usableDatabase} from './api.js';
import {browseKey} from './browser.js';
import {cellBytes, cellPreview, escaped} from './bytes.js';
import {$, amount, button, counted, element, keptInTab, pages, redraw, say} from './dom.js';
import {aggregateTable, matchTable, rowCount} from './results.js';
import {typeBadge} from './value.js';

// indexView is what the page shows: the database, the name of the chosen index in base64, the last browse.Indexes, and the
// last query. Another database or index gets another indexView, so answers for the one before are dropped.
let indexView = null;

// nameLink is for a browse.Cell. A name that is cut cannot be sent back.
function nameLink(cell, onclick, className = 'link') {
  const whole = cellBytes(cell).length === cell.bytes, text = cellPreview(cell, true) || '(empty)';
  return Object.assign(button(text, onclick, className), {disabled: !whole, title: whole ? text : 'The name is longer than 8 KiB. Use a client.'});
}

const keyLink = (database, cell, className) => nameLink(cell, () => browseKey(database, cellBytes(cell)), className);

function headedTable(kind, columns, rows) {
  const head = Object.entries(columns).map(([name, className]) => element('th', className, name));
  return element('table', `rows of-${kind}`, element('thead', '', element('tr', '', ...head)), element('tbody', '', ...rows));
}

function indexRow(index) {
  const name = index.name.data ?? '', link = nameLink(index.name, () => viewIndex(indexView.database, name));
  link.ariaPressed = name === indexView.name;
  if (index.problem) {
    return element('tr', '', element('td', 'data', cellPreview(index.name, true)), Object.assign(element('td', 'note', index.problem), {colSpan: 4}));
  }
  const state = [index.progress < 1 && `building: ${Math.floor(100 * index.progress)}%`, index.obstacle, index.failures && counted(index.failures, 'failure')].filter(Boolean);
  const stateCell = element('td', '', element('span', 'state', state.join(', ') || 'ready'));
  stateCell.dataset.tone = index.obstacle ? 'bad' : state.length ? 'warn' : 'good';
  return element('tr', '', element('td', 'data', link), element('td', 'minor', typeBadge(index.onJSON ? 'ReJSON-RL' : 'hash')),
    element('td', 'number', index.documents.toLocaleString('en')), element('td', 'number', amount(index.bytes, 'bytes')), stateCell);
}

function definitionView(database, index, {prefixes, prefixCount, filter, fields, lastError, lastErrorKey}) {
  const patterns = prefixes.map(prefix => `${cellPreview(prefix, true)}*`).join(', ') || '*', more = prefixCount - prefixes.length;
  const keys = `Keys ${patterns}${more ? ` and ${more} more` : ''}${filter.bytes ? ` where ${cellPreview(filter)}` : ''}`;
  const fieldRow = field => element('tr', '', element('td', 'data', cellPreview(field.name, true)), element('td', 'data minor', cellPreview(field.identifier, true)),
    element('td', '', field.type), element('td', 'data', cellPreview(field.options)));
  const schema = element('details', '', element('summary', '', `${keys} · ${counted(fields.length, 'field')}`),
    headedTable('fields', {Field: '', From: 'minor', Type: '', Options: ''}, fields.map(fieldRow)));
  schema.open = $('index').querySelector('details')?.open ?? false;
  const failure = lastError ? [element('p', 'caution', `Last indexing error: ${cellPreview(lastError)} `, keyLink(database, lastErrorKey, 'quiet'))] : [];
  for (const p of failure) p.id = 'index-failure';
  return [element('div', 'bar title', element('h2', '', cellPreview(index.name, true))), schema, ...failure];
}

const chosenIndex = () => indexView.list.indexes.find(index => (index.name.data ?? '') === indexView.name);

function showQueryKind() {
  const aggregates = $('query-kind').value === 'aggregate';
  $('query-steps').hidden = !aggregates;
  $('query-sort').hidden = $('query-descending').parentNode.hidden = aggregates;
  $('query-descending').disabled = !$('query-sort').value;
}

function drawIndexes() {
  const {database, name, list: {indexes, count, definition}} = indexView;
  $('index-count').textContent = count > indexes.length ? `the first ${indexes.length} of ${count}` : '';
  redraw($('index-list'), [indexes, name], () => [indexes.length ?
    headedTable('indexes', {Index: '', On: 'minor', Documents: 'number', Memory: 'number', State: ''}, indexes.map(indexRow)) :
    element('p', 'empty', `db${database} has no index. Create one with FT.CREATE on the Command page.`)]);
  $('index').hidden = !definition;
  if (!definition) return;
  redraw($('index-definition'), [name, definition], () => definitionView(database, chosenIndex(), definition));
  const sortable = definition.fields.filter(field => field.type !== 'VECTOR' && field.type !== 'GEO').map(field => field.name);
  redraw($('query-sort'), sortable, () => [new Option('Best match first', ''), ...sortable.map(cell => new Option(`By ${cellPreview(cell, true)}`, cell.data))]);
  showQueryKind();
}

// loadIndexes runs the first query of an index that has just been chosen.
async function loadIndexes() {
  const shown = indexView, request = {database: shown.database, name: shown.name};
  shown.loading = request;
  const list = await post('indexes', request).catch(error => ({problem: error.message}));
  if (indexView !== shown || shown.loading !== request) return;
  shown.loading = null;
  say($('indexes-problem'), list.problem);
  if (list.problem) return;
  shown.list = list;
  drawIndexes();
  if (list.definition && !shown.request) submitQuery();
}

function clearIndex() {
  $('index').hidden = true;
  $('query').reset();
  showQueryKind();
  for (const id of ['index-definition', 'query-sort', 'query-results', 'query-count', 'query-problem']) $(id).replaceChildren();
}

// viewIndex takes null for no index.
function viewIndex(database, name) {
  if (indexView?.database !== database) $('index-list').replaceChildren();
  indexView = {database, name, list: null, loading: null, request: null};
  keptInTab.set('index database', database);
  clearIndex();
  loadIndexes();
}

// similarCount is how many documents "Find similar" asks for: one page.
const similarCount = 20;

// findSimilar writes the query into the form, where the user can add a filter.
async function findSimilar(match, field) {
  const shown = indexView, request = {database: shown.database, index: shown.name, key: match.key.data, field: field.name.data};
  const before = shown.request, vector = await post('vector', request).catch(error => error);
  if (indexView !== shown || shown.request !== before) return;
  if (vector instanceof Error) return say($('query-problem'), vector.message);
  const name = escaped(cellBytes(field.name), '\\').replace(/[^\w\P{ASCII}]/gu, '\\$&');
  const stored = /\bAS distance\b/i.test(before.query) ? [] : match.fields.map(([other]) => other);
  const isTaken = [...stored, ...(shown.list.definition?.fields ?? []).map(other => other.name)].some(other => cellBytes(other) === 'distance');
  $('query').reset();
  $('query-text').value = `*=>[KNN ${similarCount} @${name} $vector${isTaken ? '' : ' AS distance'}]`;
  $('query-parameters').value = `vector ${vector}`;
  showQueryKind();
  submitQuery();
}

// runQuery turns the pages of the query that was submitted, whatever the form says by now.
async function runQuery(request) {
  const shown = indexView, aggregates = request.steps !== null;
  shown.request = request;
  say($('query-count'), 'Searching…');
  const answer = await post(aggregates ? 'rows' : 'query', request).catch(error => ({problem: error.message}));
  if (indexView !== shown || shown.request !== request) return;
  const {matches, total, offset, problem, rows} = answer, fields = shown.list.definition?.fields ?? [];
  say($('query-problem'), problem);
  say($('query-count'), rows ? rowCount(answer) : matches ? counted(total, 'document') : '');
  $('query-results').replaceChildren(...rows ? aggregateTable(answer) :
    matches?.length ? matchTable(request, matches, fields, key => keyLink(request.database, key), findSimilar) : []);
  // The form goes to the top of the window if it is above it, or leaves the results less than half of it.
  const {top, bottom} = $('query').getBoundingClientRect();
  if (top < 0 || bottom > innerHeight / 2) $('query').scrollIntoView();
  if (!matches) return;
  const turn = (label, page, disabled) => Object.assign(button(label, () => runQuery({...request, page})), {disabled});
  const last = offset + matches.length >= total;
  if (!offset && last) return;
  $('query-results').append(element('div', 'bar pager', turn('Previous', request.page - 1, !offset),
    element('span', 'note', `Page ${request.page + 1}`), turn('Next', request.page + 1, last)));
}

function submitQuery() {
  runQuery({
    database: indexView.database, index: indexView.name, onJSON: chosenIndex().onJSON, query: $('query-text').value, parameters: $('query-parameters').value,
    dialect: Number($('query-dialect').value), sortBy: $('query-sort').value || null, descending: $('query-descending').checked, page: 0,
    steps: $('query-kind').value === 'aggregate' ? $('query-steps').value : null,
  });
}

$('query').onsubmit = event => {
  event.preventDefault();
  submitQuery();
};
$('query-sort').onchange = $('query-kind').onchange = showQueryKind;
// These fields take several lines, because vectors and steps are copied that way.
$('query-parameters').onkeydown = $('query-steps').onkeydown = event => {
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  $('query').requestSubmit();
};
$('index-database').onchange = () => viewIndex(Number($('index-database').value), null);

pages.indexes = {
  // begin keeps the database, unless the user may no longer use it.
  begin() {
    const database = usableDatabase(keptInTab.get('index database'));
    $('index-database').replaceChildren(...profile.databases.map(n => new Option(`db${n}`, n, n === database, n === database)));
    if (indexView && indexView.database !== database) this.forget();
  },
  show() {
    if (indexView) loadIndexes();
    else $('index-database').onchange();
  },
  // refresh follows builds only, because FT.INFO visits every shard.
  refresh() {
    if (!indexView?.loading && indexView?.list?.indexes.some(index => !index.problem && index.progress < 1)) loadIndexes();
  },
  forget() {
    indexView = null;
    clearIndex();
    say($('indexes-problem'), '');
    for (const id of ['index-list', 'index-count']) $(id).replaceChildren();
  },
};
