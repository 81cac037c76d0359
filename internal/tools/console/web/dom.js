// Helpers for the document. Whatever comes from the server is only ever set as text.

export const $ = id => document.getElementById(id);

export function element(tag, className, ...children) {
  const e = document.createElement(tag);
  if (className) e.className = className;
  e.append(...children.filter(child => child || child === 0));
  return e;
}

export function button(label, onclick, className = '') {
  return Object.assign(element('button', className, label), {type: 'button', onclick});
}

export function select(label, options) {
  const choices = Object.entries(options).map(([value, text]) => Object.assign(element('option', '', text), {value}));
  return Object.assign(element('select', '', ...choices), {ariaLabel: label});
}

export const textInput = label => Object.assign(element('input'), {type: 'text', ariaLabel: label, autocomplete: 'off', autocapitalize: 'none', spellcheck: false});

// checkbox returns the label, whose control is the input.
export const checkbox = text => element('label', 'bar', Object.assign(element('input'), {type: 'checkbox'}), text);

// say shows a text in an element, and hides the element if there is no text.
export function say(e, text) {
  e.textContent = text;
  e.hidden = !text;
}

// redraw fills a parent anew if its content has changed, unless the user has selected text in it.
const drawn = new WeakMap();
export function redraw(parent, content, children) {
  const text = JSON.stringify(content), selection = getSelection();
  if (parent.firstChild && (drawn.get(parent) === text || !selection.isCollapsed && parent.contains(selection.anchorNode))) return;
  drawn.set(parent, text);
  parent.replaceChildren(...children());
}

// storage keeps values for this page only in a browser that has no such area.
function storage(area) {
  const fallback = new Map(), fullName = name => `hyperkv ${location.pathname} ${name}`;
  return {
    get(name) {
      try { return window[area].getItem(fullName(name)) || ''; } catch { return fallback.get(name) || ''; }
    },
    set(name, value) {
      try { window[area].setItem(fullName(name), value); } catch { fallback.set(name, String(value)); }
    },
  };
}

// kept is shared by the tabs. keptInTab outlasts a reload of one tab.
export const kept = storage('localStorage'), keptInTab = storage('sessionStorage');

// pages are by the fragment of their URL. A page may have begin() for each login, show(), hide(), refresh() for each second in which it is
// visible, and forget(), which drops all data at a logout.
export const pages = {};

const units = {
  count: [1000, '', 'k', 'M', 'G'],
  micros: [1000, ' µs', ' ms', ' s'],
  bytes: [1024, ' B', ' KiB', ' MiB', ' GiB', ' TiB'],
  percent: [Infinity, '%'],
};

export function amount(number, unit) {
  if (!(number >= 0)) return '–';
  const [step, ...names] = units[unit];
  let n = number, i = 0;
  for (; n >= step && i < names.length - 1; i++) n /= step;
  return Number(n.toFixed(n < 10 ? 2 : n < 100 ? 1 : 0)) + names[i];
}

export const counted = (n, noun) => `${n.toLocaleString('en')} ${n === 1 ? noun : noun === 'entry' ? 'entries' : `${noun}s`}`;

// duration writes milliseconds in the two largest units.
export function duration(millis) {
  const s = Math.ceil(millis / 1000), [m, h, d] = [60, 3600, 86400].map(unit => Math.floor(s / unit));
  const parts = d ? [`${d}d`, `${h % 24}h`] : h ? [`${h}h`, `${m % 60}m`] : m ? [`${m}m`, `${s % 60}s`] : [`${s}s`];
  return parts.filter((part, i) => i === 0 || part[0] !== '0').join(' ');
}

// exactDuration writes all units, down to seconds.
export function exactDuration(millis) {
  const s = Math.ceil(millis / 1000), parts = {d: s / 86400, h: s / 3600 % 24, m: s / 60 % 60, s: s % 60};
  return Object.entries(parts).filter(([, n]) => n >= 1).map(([unit, n]) => Math.floor(n) + unit).join(' ');
}
