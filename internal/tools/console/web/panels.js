// Draws the panels of package watch as cards with tables.
import {post} from './api.js';
import {$, element, redraw} from './dom.js';

export function drawPanels(cards, panels) {
  while (cards.children.length > panels.length) cards.lastChild.remove();
  for (const [i, panel] of panels.entries()) drawPanel(cards.children[i] || cards.appendChild(newPanel()), panel);
}

function newPanel() {
  return element('section', 'card panel', element('div', 'head', element('h2'), element('span', 'note')), element('div', 'scroll'));
}

function drawPanel(card, panel) {
  card.dataset.id = panel.id;
  card.ariaLabel = card.querySelector('h2').textContent = panel.title;
  card.querySelector('.note').textContent = panel.problem ? '' : panel.note || '';
  redraw(card.lastChild, panel, () => {
    if (panel.problem) return [element('p', 'caution', panel.problem)];
    return [panel.rows?.length ? panelTable(panel) : element('p', 'empty', panel.empty)];
  });
}

function panelTable({columns, rows}) {
  const classes = c => ['number', 'bars', 'data', 'minor'].filter(name => c[name]).join(' ');
  const cell = ({text, bar, tone, link}, i) => {
    const td = element('td', classes(columns[i]), tone && !columns[i].number ? element('span', 'state', text) : text);
    td.dataset.label = columns[i].name;
    if (columns[i].data) td.title = text;
    if (tone) td.dataset.tone = tone;
    if (/^https?:\/\//.test(link)) td.replaceChildren(Object.assign(element('a', '', text), {href: link, rel: 'noreferrer', title: 'Open the console of this node'}));
    if (columns[i].bars) {
      td.style.setProperty('--bar', bar || 0);
      td.replaceChildren(element('span', '', text, element('i')));
    }
    return td;
  };
  return element('table', '',
    columns[0].name && element('thead', '', element('tr', '', ...columns.map(c => element('th', classes(c), c.name)))),
    element('tbody', '', ...rows.map(row => element('tr', '', ...row.map(cell)))));
}

// loadPanels fills the page with this name.
export async function loadPanels(name) {
  try {
    drawPanels($(`${name}-panels`), await post('page', {name}));
  } catch (error) {
    if (document.body.classList.contains('in')) drawPanels($(`${name}-panels`), [{id: 'failed', title: 'Not loaded', problem: error.message}]);
  }
}
