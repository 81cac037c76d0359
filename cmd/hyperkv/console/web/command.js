// The command line, with history, completion and help.
import {post} from './api.js';
import {$, button, element, pages} from './dom.js';

const outputsMax = 200;
const historyMax = 200;
const suggestionsMax = 12;

// Earlier lines may hold passwords, so only this page keeps them.
const earlier = [];
let recalled = 0, toConfirm = null;
// catalog is the server's commands, and catalogProblem why there are none.
let catalog = [], catalogProblem = '', catalogLoaded = null;

function clearOutput() {
  for (const pre of $('output').querySelectorAll('pre')) pre.remove();
}

function printOutput(className, text) {
  const output = $('output'), pre = output.appendChild(element('pre', className, text));
  while (output.children.length > outputsMax) output.children[1].remove();
  output.scrollTop = output.scrollHeight;
  return pre;
}

const usage = command => `${command.name} ${command.syntax}`.trim();
const commandNamed = words => catalog.find(c => c.name === words.slice(0, 2).join(' ')) || catalog.find(c => c.name === words[0]);
const groupNames = () => [...new Set(catalog.map(c => `@${c.group}`))].sort();

async function help(words) {
  await catalogLoaded;
  if (catalogProblem) return {failed: true, lines: [`No help: ${catalogProblem}`]};
  const summaries = commands => commands.map(c => `${c.name.padEnd(26)} ${c.summary}`), command = commandNamed(words);
  if (!words.length) {
    return {lines: ['help COMMAND   its syntax and summary', 'help @GROUP    the commands of a group', 'clear          clears the output',
      'Tab completes commands and options; ↑ and ↓ recall earlier lines.', '', `Groups: ${groupNames().join(' ')}`]};
  }
  if (command) {
    return {lines: [usage(command), `  ${command.summary}`, `  Group: ${command.group}. Complexity: ${command.complexity}`,
      ...summaries(catalog.filter(c => c.name.startsWith(`${command.name} `)))]};
  }
  const group = catalog.filter(c => `@${c.group}`.toUpperCase() === words[0]);
  return group.length ? {lines: summaries(group)} : {failed: true, lines: ['There is no such command or group. Enter help for a list of the groups.']};
}

// completions returns the words that may replace the last word of the line, and the command that the line has named.
function completions(line) {
  const words = line.trimStart().toUpperCase().split(/\s+/), last = words.pop(), helping = words[0] === 'HELP';
  if (helping) words.shift();
  const command = commandNamed(words), before = words.map(word => `${word} `).join('');
  let all = catalog.filter(c => c.name.startsWith(before)).map(c => c.name.slice(before.length).split(' ')[0]);
  if (!words.length) all.push(...helping ? groupNames() : ['HELP', 'CLEAR']);
  // The first argument is a key, unless the syntax begins with an option.
  if (!all.length && command && !helping && (words.length > command.name.split(' ').length || !/^[a-z]/.test(command.syntax))) all = command.syntax.match(/\b[A-Z][A-Z-]+\b/g) || [];
  return {command, last, words: line.trim() ? [...new Set(all)].filter(word => word.toUpperCase().startsWith(last)) : []};
}

function complete(word) {
  $('line').value = $('line').value.replace(/\S*$/, word);
  $('line').focus();
  suggest();
}

function suggest() {
  const {command, words} = completions($('line').value);
  $('hint').textContent = command ? usage(command) : '';
  $('suggestions').replaceChildren(...words.slice(0, suggestionsMax).map(word => Object.assign(button(word, () => complete(`${word} `)), {tabIndex: -1})));
}

// completeByTab completes as far as all candidates agree, and reports whether there is any.
function completeByTab() {
  const {words, last} = completions($('line').value);
  if (!words.length) return false;
  let common = words[0];
  while (!words.every(word => word.startsWith(common))) common = common.slice(0, -1);
  if (words.length === 1 || common.length >= last.length) complete(words.length === 1 ? `${common} ` : common);
  return true;
}

$('enter').onsubmit = async event => {
  event.preventDefault();
  const input = $('line'), line = input.value.trim(), [first, ...rest] = line.toUpperCase().split(/\s+/);
  if (!line || input.readOnly) return;
  input.value = '';
  suggest();
  if (earlier.at(-1) !== line && earlier.push(line) > historyMax) earlier.shift();
  recalled = earlier.length;
  if (first === 'CLEAR') return clearOutput();
  printOutput('said', `${$('prompt').textContent} ${line}`);
  const waiting = printOutput('', '…');
  input.readOnly = true;
  const answer = await (first === 'HELP' ? help(rest) : post('run', {line, confirmed: line === toConfirm})).catch(error => ({failed: true, lines: [error.message]}));
  input.readOnly = false;
  waiting.remove();
  if (!document.body.classList.contains('in')) return;
  toConfirm = answer.confirm ? line : null;
  printOutput(answer.failed ? 'failed' : answer.confirm ? 'confirm' : 'reply', (answer.lines || []).join('\n'));
  if (answer.prompt) $('prompt').textContent = answer.prompt;
};

$('line').oninput = suggest;
$('line').onkeydown = event => {
  const step = {ArrowUp: -1, ArrowDown: 1}[event.key];
  if (event.key === 'Escape') $('line').blur();
  if (event.key === 'Tab' && !event.shiftKey && completeByTab()) event.preventDefault();
  if (!step) return;
  event.preventDefault();
  recalled = Math.min(Math.max(recalled + step, 0), earlier.length);
  $('line').value = earlier[recalled] || '';
  suggest();
};

async function loadCatalog() {
  try {
    catalog = await post('commands');
    catalogProblem = '';
    suggest();
  } catch (error) {
    catalogProblem = error.message;
  }
}

pages.command = {
  show() {
    $('line').focus();
    if (!catalog.length) catalogLoaded = loadCatalog();
  },
  forget() {
    clearOutput();
    earlier.length = recalled = 0;
    catalog = [];
    toConfirm = null;
    $('line').value = '';
    $('prompt').textContent = 'db0>';
    suggest();
  },
};
