// The pages that show the picture of package watch: overview, analysis, clients and cluster.
import {post} from './api.js';
import {Charts} from './charts.js';
import {$, pages, say} from './dom.js';
import {drawPanels} from './panels.js';

const historyEveryMillis = 30000;
// A recorded sample is left out if a live sample is this close to it.
const nearMillis = 5000;

const nodeCharts = new Charts($('figures')), clusterCharts = new Charts($('totals'));
let shownPicture = null, recorded = null, recordedAt = 0, wholeCluster = null, askingCluster = false;

const panelsOf = id => shownPicture?.views.find(view => view.id === id).panels || [];

// withHistory fills the time before the login, and the gaps of a hidden tab, with what the server has recorded.
function withHistory(live) {
  const samples = live.times.map((time, index) => ({time, index, of: live}));
  for (const [index, time] of (recorded?.times || []).entries()) {
    if (time < live.times[0] || live.times.every(t => Math.abs(t - time) > nearMillis)) samples.push({time, index, of: recorded});
  }
  samples.sort((a, b) => a.time - b.time);
  const merged = (i, line, j) => ({name: line.name, values: samples.map(s => s.of.figures[i].lines[j].values[s.index])});
  return {times: samples.map(s => s.time), figures: live.figures.map((f, i) => ({...f, lines: f.lines.map((line, j) => merged(i, line, j))}))};
}

export function setPicture(next) {
  shownPicture = next;
  for (const e of document.querySelectorAll('.scope')) {
    e.hidden = !next?.node;
    e.querySelector('b').textContent = next?.name;
  }
}

function drawOverview() {
  if (!shownPicture) return;
  nodeCharts.draw(withHistory(shownPicture), Number($('range').value));
  drawPanels($('overview-panels'), panelsOf('overview'));
}

async function refreshOverview() {
  drawOverview();
  if (Date.now() - recordedAt < historyEveryMillis) return;
  recordedAt = Date.now();
  recorded = await post('history').catch(() => null); // the figures say why a user has none
  drawOverview();
}

function drawCluster() {
  const whole = shownPicture?.node && wholeCluster;
  $('totals').hidden = !whole;
  if (whole) clusterCharts.draw(whole, 300000);
  drawPanels($('cluster-panels'), [...whole ? [whole.nodes] : [], ...panelsOf('cluster')]);
}

async function refreshCluster() {
  drawCluster();
  if (!shownPicture?.node || askingCluster) return;
  askingCluster = true;
  try {
    wholeCluster = await post('cluster');
    say($('cluster-problem'), wholeCluster.missing ? `The totals leave out these nodes, which have not answered: ${wholeCluster.missing.join(', ')}.` : '');
  } catch (error) {
    wholeCluster = null;
    say($('cluster-problem'), `No totals: ${error.message}`);
  }
  askingCluster = false;
  drawCluster();
}

$('range').onchange = drawOverview;

pages.overview = {
  show: drawOverview,
  refresh: refreshOverview,
  forget() {
    recorded = null;
    recordedAt = 0;
    nodeCharts.forget();
  },
};
pages.cluster = {
  show: drawCluster,
  refresh: refreshCluster,
  forget() {
    wholeCluster = null;
    clusterCharts.forget();
  },
};
for (const id of ['keys', 'clients']) {
  const show = () => drawPanels($(`${id}-panels`), panelsOf(id));
  pages[id] = {show, refresh: show};
}
