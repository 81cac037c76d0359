// The login, the navigation, and the loop that refreshes the page that is shown.
import {dropAnswers, logIn, post, profile} from './api.js';
import {setPicture} from './dashboard.js';
import {closeDialog} from './dialog.js';
import {$, element, kept, keptInTab, pages, redraw, say} from './dom.js';

const lookEveryMillis = 1000;
// Pages that do not show the picture need it only for the alerts.
const quietLookEveryMillis = 5000;
const livePages = ['overview', 'keys', 'clients', 'cluster', 'persistence'];

const links = [...document.querySelectorAll('nav a')];
let loggedIn = false, paused = false, looking = false, nextLook = 0, picture = null, trouble = '', view = '', resuming = false;

// enter shows the session whose token is kept. Nothing that another user has seen or prepared stays.
async function enter() {
  const token = kept.get('token'), next = await post('profile', {}, token);
  if (profile.user && profile.user !== next.user) forgetAll();
  if (keptInTab.get('user') !== next.user) forgetChoices(next.user);
  Object.assign(profile, next, {token});
  loggedIn = true;
  $('login').hidden = true;
  $('password').value = '';
  $('who').textContent = profile.user;
  for (const page of Object.values(pages)) page.begin?.();
  document.body.classList.add('in');
  showView();
}

function forgetChoices(user) {
  for (const name of ['browser database', 'index database', 'command database', 'deletion']) keptInTab.set(name, '');
  keptInTab.set('user', user);
}

function forgetAll() {
  picture = profile.user = profile.token = null;
  dropAnswers();
  setPicture(null);
  closeDialog();
  for (const page of Object.values(pages)) page.forget?.();
  for (const e of document.querySelectorAll('.panels, #name, #facts')) e.replaceChildren();
}

// leave forgets all that was shown, and asks for a login.
function leave(why) {
  loggedIn = false;
  document.body.classList.remove('in');
  forgetAll();
  $('login').hidden = false;
  say($('refused'), why);
  $('password').focus();
}

async function arrive(why) {
  try {
    if (await logIn()) await enter();
    else leave(why);
  } catch (error) {
    leave(error.message);
  }
}

// resume goes on with the session that is kept, which another tab may have begun, or else begins one. The tabs take turns,
// because each login ends the session before it.
async function resume(why) {
  if (resuming) return;
  const join = async () => {
    const token = kept.get('token');
    try {
      await (token ? enter() : arrive(why));
    } catch (error) {
      if (!error.loggedOut) return loggedIn || leave(error.message);
      if (token === kept.get('token')) kept.set('token', '');
      await join();
    }
  };
  resuming = true;
  try {
    await (navigator.locks?.request('hyperkv login', join) ?? join());
  } finally {
    resuming = false;
  }
}

// look asks for a picture, and again and again while somebody can see the page.
async function look() {
  clearTimeout(nextLook);
  if (!loggedIn || looking || document.hidden || paused && picture) return;
  const began = performance.now(), {token} = profile;
  looking = true;
  try {
    const next = await post('look');
    trouble = '';
    if (loggedIn && !(paused && picture)) {
      picture = next;
      setPicture(next);
      pages[view].refresh?.();
    }
  } catch (error) {
    trouble = loggedIn && !error.loggedOut && profile.token === token ? error.message : '';
  }
  looking = false;
  drawHeader();
  nextLook = setTimeout(look, (livePages.includes(view) || !picture ? lookEveryMillis : quietLookEveryMillis) - (performance.now() - began));
}

function showView() {
  if (!loggedIn) return;
  const next = links.find(a => a.hash === location.hash)?.hash.slice(1) ?? (profile.monitors ? 'overview' : 'browser');
  if (next !== view) pages[view]?.hide?.();
  view = next;
  for (const a of links) {
    a.ariaCurrent = a.hash === `#${view}` ? 'page' : null;
    $(`page-${a.hash.slice(1)}`).hidden = !a.ariaCurrent;
  }
  pages[view].show?.();
  look();
}

function drawHeader() {
  document.body.classList.toggle('paused', paused);
  document.body.classList.toggle('offline', trouble !== '');
  $('pause').textContent = trouble ? 'Offline' : paused ? 'Paused' : 'Live';
  const alerts = trouble ? [trouble + (picture ? ' Showing the last data received.' : '')] : picture?.alerts || [];
  redraw($('alerts'), alerts, () => alerts.map(text => element('p', 'alert', text)));
  if (!picture) return;
  document.title = picture.name ? `${picture.name} · HyperKV` : 'HyperKV';
  $('name').textContent = picture.name;
  redraw($('facts'), picture.facts, () => (picture.facts || []).map(text => element('li', '', text)));
}

$('login').onsubmit = async event => {
  event.preventDefault();
  try {
    await logIn({user: $('user').value.trim(), password: $('password').value});
    await enter();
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
  drawHeader();
  look();
};

$('theme').onclick = () => {
  const style = document.documentElement.dataset, system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  style.theme = (style.theme || system) === 'dark' ? 'light' : 'dark';
  kept.set('theme', style.theme === system ? '' : style.theme);
};

document.onkeydown = event => {
  if (!loggedIn || event.target.closest('input, textarea, select, dialog') || event.ctrlKey || event.metaKey || event.altKey) return;
  const target = {p: $('pause'), t: $('theme'), '/': links.at(-1), 0: links[9]}[event.key] || links[event.key - 1];
  if (!target) return;
  event.preventDefault();
  target.click();
  if (target === links.at(-1)) showView();
};

window.onhashchange = showView;
document.onvisibilitychange = look;
addEventListener('sessionended', () => loggedIn && resume(picture ? 'The session has ended. Log in again.' : ''));
addEventListener('storage', () => loggedIn && kept.get('token') && kept.get('token') !== profile.token && resume(''));
document.documentElement.dataset.theme = kept.get('theme');
$('unencrypted').hidden = isSecureContext;
resume('');
