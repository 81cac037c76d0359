'use strict';
// The page draws the pictures that package watch makes. What comes from the server is only ever set as text.

const $ = id => document.getElementById(id);
const lookEveryMillis = 1000;
const outputsMax = 200;
const historyMax = 200;

function element(tag, className, ...children) {
  const e = document.createElement(tag);
  if (className) e.className = className;
  e.append(...children);
  return e;
}

function svgElement(tag, attributes) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  return e;
}

// redraw fills a parent anew if what it shows has changed, unless something in it is selected to be copied.
const drawn = new WeakMap();
function redraw(parent, content, children) {
  const text = JSON.stringify(content), selection = getSelection();
  if (drawn.get(parent) === text || !selection.isCollapsed && parent.contains(selection.anchorNode)) return;
  drawn.set(parent, text);
  parent.replaceChildren(...children());
}

// What is kept is shared by the tabs. A browser that keeps nothing has it for this page only.
const kept = {
  fallback: new Map(),
  name: name => `hyperkv ${location.pathname} ${name}`,
  get(name) {
    try { return localStorage.getItem(this.name(name)) || ''; } catch { return this.fallback.get(name) || ''; }
  },
  set(name, value) {
    try { localStorage.setItem(this.name(name), value); } catch { this.fallback.set(name, value); }
  },
};

// ---- Asking the server

async function post(action, request = {}) {
  let response, answer;
  try {
    response = await fetch('console/' + action, {
      method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(30000),
      headers: {'Content-Type': 'application/json', 'X-Console-Token': kept.get('token')},
    });
    answer = await response.json();
  } catch {
    throw new Error('The server does not answer.');
  }
  if (!response.ok) throw Object.assign(new Error(answer.error), {loggedOut: response.status === 401});
  return answer;
}

// logIn shows that the browser is on the server's machine, if it can. Without credentials it tries only what needs none.
async function logIn(credentials) {
  const hello = await post('hello');
  if (!credentials && !hello.free) return false;
  let pass = '';
  if (hello.proofPort) {
    pass = await fetch(hello.proofPort, {method: 'POST', signal: AbortSignal.timeout(5000)}).then(r => r.text(), () => '');
  }
  const session = await post('login', {...credentials, pass});
  kept.set('token', session.token);
  kept.set('user', session.user);
  return true;
}

let loggedIn = false, paused = false, looking = false, nextLook = 0, picture = null, trouble = '';

function enter() {
  loggedIn = true;
  $('login').hidden = true;
  $('password').value = '';
  $('who').textContent = kept.get('user');
  document.body.classList.add('in');
  showView();
  look();
}

// leave forgets all that was shown, and asks for a login.
function leave(why) {
  loggedIn = false;
  picture = null;
  document.body.classList.remove('in');
  for (const id of ['figures', 'panels', 'name']) $(id).replaceChildren();
  clearOutput();
  earlier.length = recalled = 0;
  $('prompt').textContent = 'db0>';
  $('login').hidden = false;
  $('refused').hidden = !why;
  $('refused').textContent = why;
  $('password').focus();
}

async function arrive(why) {
  try {
    if (await logIn()) return enter();
  } catch (error) {
    why = error.message;
  }
  leave(why);
}

// look asks for a picture, and again each second while somebody can see it.
async function look() {
  clearTimeout(nextLook);
  if (!loggedIn || looking || document.hidden || paused && picture) return;
  const began = performance.now();
  looking = true;
  try {
    const next = await post('look');
    if (loggedIn && !(paused && picture)) picture = next;
    trouble = '';
  } catch (error) {
    trouble = error.message;
    if (error.loggedOut && loggedIn) {
      const why = picture ? trouble : '';
      trouble = '';
      kept.set('token', '');
      await arrive(why);
    }
  }
  looking = false;
  draw();
  nextLook = setTimeout(look, lookEveryMillis - (performance.now() - began));
}

// ---- Views

const links = [...document.querySelectorAll('nav a')];
const view = () => (links.find(a => a.hash === location.hash) || links[0]).hash.slice(1);

function showView() {
  for (const a of links) a.ariaCurrent = a.hash === '#' + view() ? 'page' : null;
  $('figures').hidden = view() !== 'overview';
  $('terminal').hidden = view() !== 'command';
  $('panels').dataset.view = view();
  $('panels').replaceChildren();
  draw();
  if (view() === 'command') $('line').focus();
}

function draw() {
  document.body.classList.toggle('paused', paused);
  document.body.classList.toggle('offline', trouble !== '');
  $('pause').textContent = trouble ? 'Offline' : paused ? 'Paused' : 'Live';
  const alerts = trouble ? [trouble + (picture ? ' This is the last that was seen.' : '')] : picture?.alerts || [];
  redraw($('alerts'), alerts, () => alerts.map(text => element('p', 'alert', text)));
  if (!picture) return;
  document.title = picture.name ? picture.name + ' · HyperKV' : 'HyperKV';
  $('name').textContent = picture.name;
  redraw($('facts'), picture.facts, () => (picture.facts || []).map(text => element('li', '', text)));
  picture.figures.forEach((_, i) => drawFigure($('figures').children[i] || newFigure(), i));
  const panels = picture.views.find(v => v.id === view())?.panels || [], cards = $('panels');
  while (cards.children.length > panels.length) cards.lastChild.remove();
  panels.forEach((panel, i) => drawPanel(cards.children[i] || newPanel(), panel));
}

// ---- Panels

function newPanel() {
  return $('panels').appendChild(element('section', 'card panel', element('div', 'head', element('h2'), element('span', 'note')), element('div', 'scroll')));
}

function drawPanel(card, panel) {
  card.dataset.id = panel.id;
  card.ariaLabel = card.querySelector('h2').textContent = panel.title;
  card.querySelector('.note').textContent = panel.problem ? '' : panel.note || '';
  redraw(card.lastChild, panel, () => {
    if (panel.problem) return [element('p', 'caution', panel.problem)];
    return [panel.rows ? table(panel) : element('p', 'empty', panel.empty || '')];
  });
}

function table({columns, rows}) {
  const classes = c => ['number', 'bars', 'data', 'minor'].filter(name => c[name]).join(' ');
  const cell = ({text, bar, tone}, i) => {
    const td = element('td', classes(columns[i]), tone && !columns[i].number ? element('span', 'state', text) : text);
    if (columns[i].data) td.title = text;
    if (tone) td.dataset.tone = tone;
    if (columns[i].bars) {
      td.style.setProperty('--bar', bar || 0);
      td.replaceChildren(element('span', '', text, element('i')));
    }
    return td;
  };
  return element('table', '',
    element('thead', '', element('tr', '', ...columns.map(c => element('th', classes(c), element('span', '', c.name))))),
    element('tbody', '', ...rows.map(row => element('tr', '', ...row.map(cell)))));
}

// ---- Figures

// A chart shows at least spanMinMillis and at most spanMaxMillis; its line breaks where nobody has looked for gapMillis.
const spanMinMillis = 2000, spanMaxMillis = 300000, gapMillis = 8000;

// pointed is the time at which all charts are read, 0 for now.
let pointed = 0;

function point(time) {
  pointed = time;
  draw();
}

function chartSpan() {
  const end = picture.times.at(-1);
  return {end, span: Math.min(Math.max(end - picture.times[0], spanMinMillis), spanMaxMillis)};
}

function newFigure() {
  const svg = svgElement('svg', {viewBox: '0 0 1000 100', preserveAspectRatio: 'none', 'aria-hidden': true});
  svg.append(...['area', 'second', 'first', 'cursor'].map(name => svgElement('path', {class: name})));
  const chart = element('div', 'chart', svg, element('span'));
  const card = element('section', 'card figure', element('h2'), element('p', 'value'), element('p', 'note'), chart);
  chart.onpointermove = event => {
    const box = chart.getBoundingClientRect(), {end, span} = chartSpan();
    const time = end - span * (box.right - event.clientX) / box.width;
    point(picture.times.reduce((best, t) => Math.abs(t - time) < Math.abs(best - time) ? t : best));
  };
  chart.onpointerleave = card.onblur = () => point(0);
  card.tabIndex = 0;
  card.onkeydown = event => {
    const step = {ArrowLeft: -1, ArrowRight: 1}[event.key], {times} = picture;
    if (step) point(times[Math.max((pointed ? times.indexOf(pointed) : times.length) + step, 0)] || 0);
  };
  return $('figures').appendChild(card);
}

function drawFigure(card, index) {
  const figure = picture.figures[index], {times} = picture, {end, span} = chartSpan();
  const [title, value, note, chart] = card.children, [area, second, first, cursor] = chart.firstChild.children;
  const shown = line => line.values.filter((_, i) => times[i] >= end - span);
  const peak = Math.max(0, ...shown(figure.lines[0])), top = Math.max(...figure.lines.flatMap(shown), 0) * 1.12 || 1;
  const x = time => (1000 * (1 - (end - time) / span)).toFixed(1);
  const runs = line => {
    const all = [];
    line?.values.forEach((v, i) => {
      if (v < 0) return;
      if (i === 0 || line.values[i - 1] < 0 || times[i] - times[i - 1] > gapMillis) all.push([]);
      all.at(-1).push([x(times[i]), (98 - 96 * v / top).toFixed(1)]);
    });
    return all;
  };
  const stroke = line => runs(line).map(run => `M${run[0]}L${run.join(' ')}`).join('');
  first.setAttribute('d', stroke(figure.lines[0]));
  second.setAttribute('d', stroke(figure.lines[1]));
  area.setAttribute('d', runs(figure.lines[0]).map(run => `M${run[0][0]},100L${run.join(' ')}V100Z`).join(''));

  const at = figure.problem ? -1 : times.indexOf(pointed), seconds = Math.round(span / 1000);
  const written = line => amount(line.values[at], figure.unit);
  cursor.setAttribute('d', at < 0 ? '' : `M${x(pointed)},0V100`);
  card.ariaLabel = title.textContent = figure.title;
  value.textContent = at < 0 ? figure.text : written(figure.lines[0]);
  note.textContent = at < 0 ? figure.problem || figure.note :
    [new Date(pointed).toLocaleTimeString(), ...figure.lines.slice(1).map(line => `${line.name} ${written(line)}`)].join(', ');
  chart.lastChild.textContent = peak > 0 && times.length > 1 ? `peak ${amount(peak, figure.unit)} in ${seconds < 120 ? seconds + ' s' : Math.round(seconds / 60) + ' min'}` : '';
}

const units = {
  count: [1000, '', 'k', 'M', 'G'],
  micros: [1000, ' µs', ' ms', ' s'],
  bytes: [1024, ' B', ' KiB', ' MiB', ' GiB', ' TiB'],
  percent: [Infinity, '%'],
};

function amount(n, unit) {
  if (n < 0) return '–';
  const [step, ...names] = units[unit];
  let i = 0;
  for (; n >= step && i < names.length - 1; i++) n /= step;
  return Number(n.toFixed(n < 10 ? 2 : n < 100 || unit === 'bytes' ? 1 : 0)) + names[i];
}

// ---- The command line

// Earlier lines may hold passwords, and so are kept by this page only.
const earlier = [];
let recalled = 0, toConfirm = null;

function clearOutput() {
  for (const pre of $('output').querySelectorAll('pre')) pre.remove();
}

function print(className, text) {
  const output = $('output'), pre = output.appendChild(element('pre', className, text));
  while (output.children.length > outputsMax) output.children[1].remove();
  output.scrollTop = output.scrollHeight;
  return pre;
}

$('enter').onsubmit = async event => {
  event.preventDefault();
  const input = $('line'), line = input.value.trim();
  if (!line || input.readOnly) return;
  input.value = '';
  if (earlier.at(-1) !== line && earlier.push(line) > historyMax) earlier.shift();
  recalled = earlier.length;
  if (line.toLowerCase() === 'clear') return clearOutput();
  print('said', $('prompt').textContent + ' ' + line);
  const waiting = print('', '…');
  input.readOnly = true;
  const answer = await post('run', {line, confirmed: line === toConfirm}).catch(error => ({failed: true, lines: [error.message]}));
  input.readOnly = false;
  waiting.remove();
  if (!loggedIn) return;
  toConfirm = answer.confirm ? line : null;
  print(answer.failed ? 'failed' : answer.confirm ? 'confirm' : 'reply', (answer.lines || []).join('\n'));
  if (answer.prompt) $('prompt').textContent = answer.prompt;
};

$('line').onkeydown = event => {
  const step = {ArrowUp: -1, ArrowDown: 1}[event.key];
  if (event.key === 'Escape') $('line').blur();
  if (!step) return;
  event.preventDefault();
  recalled = Math.min(Math.max(recalled + step, 0), earlier.length);
  $('line').value = earlier[recalled] || '';
};

// ---- Buttons and keys

$('login').onsubmit = async event => {
  event.preventDefault();
  try {
    await logIn({user: $('user').value, password: $('password').value});
    enter();
  } catch (error) {
    leave(error.message);
    $('password').select();
  }
};

$('logout').onclick = async () => {
  loggedIn = false;
  const why = await post('logout').then(() => '', error => error.loggedOut ? '' : error.message);
  kept.set('token', '');
  leave(why);
};

$('pause').onclick = () => {
  paused = !paused;
  draw();
  look();
};

$('theme').onclick = () => {
  const root = document.documentElement.dataset, system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  root.theme = (root.theme || system) === 'dark' ? 'light' : 'dark';
  kept.set('theme', root.theme === system ? '' : root.theme);
};

document.onkeydown = event => {
  if (!loggedIn || event.target.matches('input') || event.ctrlKey || event.metaKey || event.altKey) return;
  const target = {p: $('pause'), t: $('theme'), '/': links.at(-1)}[event.key] || links[event.key - 1];
  if (!target) return;
  event.preventDefault();
  target.click();
  if (target === links.at(-1)) showView();
};

onhashchange = showView;
document.onvisibilitychange = look;
document.documentElement.dataset.theme = kept.get('theme');
$('unencrypted').hidden = isSecureContext;
if (kept.get('token')) enter(); else arrive('');
