// Draws figures as cards with a chart, its axes and its legend.
import {amount, duration, element} from './dom.js';

// A line breaks where there is no sample for gapMillis.
const gapMillis = 25000;
// The time axis is the shortest of these spans that has all samples, up to the chosen range.
const spansMillis = [20, 60, 120, 300, 600, 1200, 1800, 3600].map(seconds => seconds * 1000);

function svgElement(tag, attributes) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  return e;
}

// axisTop rounds up to a number whose half is round too.
function axisTop(peak, unit) {
  const scale = unit === 'bytes' ? 1024 ** Math.floor(Math.log2(Math.max(peak, 1)) / 10) : 1;
  const n = Math.max(peak / scale, 2), power = 10 ** Math.floor(Math.log10(n));
  return [1, 2, 3, 4, 6, 8, 10].find(step => step * power >= n) * power * scale;
}

// Charts are the figures in one container. They share a time axis, and the time that the user points at.
export class Charts {
  pointed = 0;

  constructor(container) {
    this.container = container;
  }

  draw({times, figures}, rangeMillis) {
    const end = times.at(-1), span = Math.min(spansMillis.find(s => s >= end - times[0]) || Infinity, rangeMillis);
    Object.assign(this, {times, figures, end, span});
    this.point(this.pointed);
  }

  point(time) {
    this.pointed = time;
    for (const [i, figure] of this.figures.entries()) this.drawFigure(this.container.children[i] || this.newFigure(), figure);
  }

  forget() {
    this.container.replaceChildren();
    this.times = this.figures = [];
  }

  newFigure() {
    const svg = svgElement('svg', {viewBox: '0 0 1000 100', preserveAspectRatio: 'none', 'aria-hidden': true});
    svg.append(svgElement('path', {class: 'grid', d: 'M0,0H1000M0,50H1000M0,100H1000'}), ...['area', 'second', 'first', 'cursor'].map(name => svgElement('path', {class: name})));
    const chart = element('div', 'chart', element('div', 'y'), svg, element('div', 'x'));
    const card = element('section', 'card figure', element('h2'), element('p', 'value'), element('p', 'note'), chart, element('p', 'legend'));
    svg.onpointermove = event => {
      const box = svg.getBoundingClientRect(), time = this.end - this.span * (box.right - event.clientX) / box.width;
      this.point(this.times.reduce((best, t) => Math.abs(t - time) < Math.abs(best - time) ? t : best));
    };
    svg.onpointerleave = card.onblur = () => this.point(0);
    card.tabIndex = 0;
    card.onkeydown = event => {
      const step = {ArrowLeft: -1, ArrowRight: 1}[event.key], {times, pointed} = this;
      if (step) this.point(times[Math.max((pointed ? times.indexOf(pointed) : times.length) + step, 0)] || 0);
    };
    return this.container.appendChild(card);
  }

  drawFigure(card, {title, text, note, problem, unit, lines}) {
    const {times, end, span, pointed} = this, [heading, value, remark, chart, legend] = card.children;
    const [yAxis, svg, xAxis] = chart.children, [, area, second, first, cursor] = svg.children;
    const shown = (v, i) => v >= 0 && times[i] >= end - span;
    const top = axisTop(Math.max(0, ...lines.flatMap(line => line.values.filter(shown))), unit);
    const x = time => (1000 * (1 - (end - time) / span)).toFixed(1);
    const runs = line => {
      const all = [];
      line?.values.forEach((v, i) => {
        if (!shown(v, i)) return;
        if (!shown(line.values[i - 1], i - 1) || times[i] - times[i - 1] > gapMillis) all.push([]);
        all.at(-1).push([x(times[i]), (100 - 100 * v / top).toFixed(1)]);
      });
      return all;
    };
    const stroke = line => runs(line).map(run => `M${run[0]}L${run.join(' ')}`).join('');
    first.setAttribute('d', stroke(lines[0]));
    second.setAttribute('d', stroke(lines[1]));
    area.setAttribute('d', runs(lines[0]).map(run => `M${run[0][0]},100L${run.join(' ')}V100Z`).join(''));

    const at = problem ? -1 : times.indexOf(pointed), written = line => amount(line.values[at], unit);
    const labels = (parent, texts) => parent.replaceChildren(...texts.map(label => element('span', '', label)));
    cursor.setAttribute('d', at < 0 ? '' : `M${x(pointed)},0V100`);
    card.ariaLabel = heading.textContent = title;
    value.textContent = at < 0 ? text : written(lines[0]);
    remark.textContent = at < 0 ? problem || note : new Date(pointed).toLocaleTimeString();
    labels(yAxis, [amount(top, unit), amount(top / 2, unit), '0']);
    labels(xAxis, [`−${duration(span)}`, `−${duration(span / 2)}`, 'now']);
    labels(legend, lines.map(line => at < 0 ? line.name : `${line.name} ${written(line)}`));
  }
}
