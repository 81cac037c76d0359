// The pages of persistence, users, settings and the doctor.
import {post} from './api.js';
import {$, counted, element, pages, say} from './dom.js';
import {loadPanels} from './panels.js';

const showPersistence = () => loadPanels('persistence');
pages.persistence = {show: showPersistence, refresh: showPersistence, forget: () => $('saved').replaceChildren()};
pages.users = {show: () => loadPanels('users')};

$('save').onclick = async () => {
  $('saved').textContent = await post('snapshot').catch(error => error.message);
  showPersistence();
};

let settings = [];

function settingRow(s) {
  const value = s.secret ? element('i', 'note', 'set, hidden') : s.value || element('i', 'note', 'empty');
  return element('tr', s.origin === 'default' ? '' : 'changed',
    element('td', '', element('code', '', s.name), element('p', 'note', s.inert && 'No effect in HyperKV. ', s.meaning.replaceAll('`', ''))),
    element('td', 'setting', element('code', '', value), s.origin !== 'default' && s.default && s.default !== s.value && element('p', 'note', `default: ${s.default}`)),
    element('td', 'origin', s.origin));
}

function drawSettings() {
  // A setting is also found as its flag or its environment variable, which is how its origin is printed.
  const plain = text => text.toLowerCase().replaceAll('-', '_'), word = plain($('settings-filter').value.trim());
  const wanted = s => word ? plain(`--${s.name} hyperkv_${s.name} --${s.configName} ${s.meaning} ${s.origin}`).includes(word) : !s.inert || s.origin !== 'default';
  const shown = settings.filter(s => wanted(s) && (!$('settings-changed').checked || s.origin !== 'default'));
  shown.sort((a, b) => (a.origin === 'default') - (b.origin === 'default'));
  $('settings-rows').replaceChildren(...shown.map(settingRow));
  $('settings-count').textContent = counted(shown.length, 'setting');
}

$('settings-filter').oninput = $('settings-changed').onchange = drawSettings;

pages.settings = {
  async show() {
    say($('settings-problem'), '');
    settings = await post('page', {name: 'settings'}).catch(error => {
      say($('settings-problem'), error.message);
      return [];
    });
    drawSettings();
  },
  forget() {
    settings = [];
    drawSettings();
  },
};

const levels = ['problem', 'warning', 'note', 'ok', 'skipped'];

function findingRow({level, check, node, text, advice, details}) {
  return element('li', '', element('span', `badge ${level}`, level), element('b', '', check),
    element('div', '', element('p', '', node && `Node ${node}: `, text), details && element('pre', 'content', details.join('\n')), advice && element('p', 'advice', advice)));
}

$('examine').onclick = async () => {
  $('examine').disabled = true;
  $('examined').textContent = 'Running the checks. This takes up to 20 seconds.';
  try {
    const findings = await post('doctor'), of = level => findings.filter(f => f.level === level);
    $('findings').replaceChildren(...levels.flatMap(of).map(findingRow));
    $('examined').textContent = `${levels.slice(0, 3).map(level => counted(of(level).length, level)).join(', ')} at ${new Date().toLocaleTimeString()}`;
  } catch (error) {
    $('examined').textContent = error.message;
  }
  $('examine').disabled = false;
};

pages.doctor = {
  forget() {
    for (const id of ['findings', 'examined']) $(id).replaceChildren();
  },
};

for (const reload of document.querySelectorAll('.reload')) reload.onclick = () => pages[reload.closest('.page').id.replace('page-', '')].show();
