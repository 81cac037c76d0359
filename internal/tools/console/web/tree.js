// A JSON document whose objects and arrays fold. The tree copies pieces of the text, because parsing would round large numbers.
// It draws only what is unfolded, so a large document opens quickly. Copied, an unfolded tree is JSON again.
import {escapeInvisible} from './bytes.js';
import {button, counted, element} from './dom.js';

// A tree unfolds by itself up to so many lines: at first, and after "Unfold all".
const firstLinesMax = 300, unfoldedLinesMax = 5000;
// membersPerStep and charactersPerStep are what a click on "more" adds of an object or an array, and of a string.
const membersPerStep = 200, charactersPerStep = 20000;
// An array of numbers has one line, and begins folded if it has more than foldedNumbersMin.
const foldedNumbersMin = 17, numbersLineMax = 1 << 20;

// valueEnd returns the position behind the value, or the name, that begins at a position of valid JSON.
function valueEnd(text, start) {
  let i = start, depth = 0;
  do {
    const c = text[i++];
    if (c === '"') {
      for (; i < text.length && text[i] !== '"'; i++) if (text[i] === '\\') i++;
      i++;
    } else if (c === '{' || c === '[') depth++;
    else if (c === '}' || c === ']') depth--;
    else if (!depth) while (i < text.length && !',]} \n'.includes(text[i])) i++;
  } while (depth && i < text.length);
  return i;
}

// membersOf yields the name, if there is one, and the text of each value in an object or an array.
function* membersOf(text) {
  let i = 1;
  const skip = () => { while (i < text.length && ',: \n'.includes(text[i])) i++; };
  const take = () => {
    const start = i;
    i = valueEnd(text, i);
    const piece = text.slice(start, i);
    skip();
    return piece;
  };
  for (skip(); i < text.length - 1;) yield {name: text[0] === '{' ? take() : '', value: take()};
}

// treeButton has its label in an attribute, which is not copied with the text.
const treeButton = (label, onclick, className) => Object.assign(button('', onclick, className), {ariaLabel: label});

function scalarNode(text, className) {
  const node = element('span', className);
  const show = length => {
    const whole = length >= text.length, more = () => show(4 * length);
    node.replaceChildren(escapeInvisible(text.slice(0, length)), ...whole ? [] : [treeButton(`… ${counted(text.length - length, 'more character')}`, more, 'more')]);
  };
  show(charactersPerStep);
  return node;
}

// treeLine is a value with its name. budget has the lines that may still be drawn without a click.
function treeLine({name, value}, depth, budget) {
  const label = name ? [scalarNode(name, 'name'), ': '] : [], isObject = value[0] === '{';
  if (!isObject && value[0] !== '[' || value.length === 2) return [...label, scalarNode(value, value[0] === '"' ? 'text' : 'literal')];
  let count = 0;
  for (const _ of membersOf(value)) count++;
  const numbers = !isObject && value.length <= numbersLineMax && !/[^-+.,\deE\s]/.test(value.slice(1, -1));
  const inside = element('span'), newLine = level => `\n${'  '.repeat(level)}`;
  const addMembers = (members, done, lines) => {
    const last = Math.min(done + Math.max(membersPerStep, lines.left >> 1), count);
    lines.left -= last - done;
    for (let i = done; i < last; i++) inside.append(newLine(depth + 1), ...treeLine(members.next().value, depth + 1, lines), i + 1 < count ? ',' : '');
    const end = element('span', '', newLine(depth));
    const more = () => {
      end.remove();
      addMembers(members, last, {left: 2 * Math.min(last, unfoldedLinesMax)});
    };
    if (last < count) end.prepend(newLine(depth + 1), treeButton(`… ${(count - last).toLocaleString('en')} more`, more, 'more'));
    inside.append(end);
  };
  const fold = (open, lines = {left: firstLinesMax}) => {
    toggle.ariaExpanded = open;
    inside.replaceChildren();
    if (!open) inside.append(treeButton(`… ${counted(count, isObject ? 'member' : 'element')}`, () => fold(true), 'more'));
    else if (numbers) inside.append(element('span', 'literal', value.slice(1, -1).replace(/\s/g, '').replaceAll(',', ', ')));
    else addMembers(membersOf(value), 0, lines);
  };
  const toggle = treeButton(`Fold or unfold ${name.slice(0, 80)}`, () => fold(toggle.ariaExpanded !== 'true'), 'fold');
  const isVector = numbers && count >= foldedNumbersMin;
  if (isVector && budget.all) budget.left -= count >> 3;
  fold(depth === 0 || budget.left > 0 && (!isVector || Boolean(budget.all)), budget);
  return [toggle, ...label, value[0], inside, value.at(-1)];
}

// drawTree fills the element content with a document, and the element bar with the buttons for all of it.
export function drawTree(text, content, bar) {
  const draw = budget => content.replaceChildren(element('div', 'tree', ...treeLine({name: '', value: text}, 0, budget)));
  draw({left: firstLinesMax});
  if (/^[[{]/.test(text)) bar.replaceChildren(button('Fold all', () => draw({left: 0}), 'quiet'), button('Unfold all', () => draw({left: unfoldedLinesMax, all: true}), 'quiet'));
}
