// The command line, with history, completion and help.
import {post, usableDatabase} from './api.js';
import {$, button, counted, element, keptInTab, pages} from './dom.js';
import {aggregateTable, rowCount} from './results.js';

const outputsMax = 2000;
const historyMax = 200;
const suggestionsMax = 12;
const inputRowsMax = 8;

// Earlier lines may hold passwords, so only this page keeps them.
const earlier = [];
let recalled = 0, toConfirm = null;
// promptState is the watch.PromptState that the prompt shows. Each line names it, and runs in that state or not at all.
let promptState = null;
// tabID gives this page a transaction of its own.
const tabID = crypto.getRandomValues(new Uint32Array(4)).join('-');
// running is the text whose lines are being run.
let running = null;
// catalog is the server's commands, and catalogProblem why there are none.
let catalog = [], catalogProblem = '', catalogLoaded = null;

function clearOutput() {
  $('output').replaceChildren($('output').firstElementChild);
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
      'Tab completes commands and options; ↑ and ↓ recall earlier lines; Shift+Enter begins another line.', '', `Groups: ${groupNames().join(' ')}`]};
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
  const text = $('line').value;
  $('line').value = text.slice(0, text.length - text.split(/\s/).at(-1).length) + word;
  $('line').focus();
  suggest();
}

const lastLine = () => $('line').value.slice($('line').value.lastIndexOf('\n') + 1);

function suggest() {
  const {command, words} = completions(lastLine());
  $('line').rows = Math.min($('line').value.split('\n').length, inputRowsMax);
  $('hint').textContent = command ? usage(command) : '';
  $('suggestions').replaceChildren(...words.slice(0, suggestionsMax).map(word => Object.assign(button(word, () => complete(`${word} `)), {tabIndex: -1})));
}

// completeByTab completes as far as all candidates agree, and reports whether there is any.
function completeByTab() {
  const {words, last} = completions(lastLine());
  if (!words.length) return false;
  let common = words[0];
  while (!words.every(word => word.startsWith(common))) common = common.slice(0, -1);
  if (words.length === 1 || common.length >= last.length) complete(words.length === 1 ? `${common} ` : common);
  return true;
}

function showPrompt(state) {
  promptState = state;
  keptInTab.set('command database', state.database);
  $('prompt').textContent = `db${state.database}${state.multi ? '(TX)' : ''}>`;
}

// runLine reports whether the line has succeeded.
async function runLine(line, confirmed, own) {
  const [first, ...rest] = line.toUpperCase().split(/\s+/);
  if (first === 'CLEAR' && !rest.length) {
    clearOutput();
    return true;
  }
  printOutput('said', `${$('prompt').textContent} ${line}`);
  const waiting = printOutput('', '…');
  const answer = await (first === 'HELP' ? help(rest) : post('run', {line, confirmed, tab: tabID, state: promptState}))
    .catch(error => ({failed: true, lines: [error.answered ? error.message : `${error.message} The command may have run.`]}));
  waiting.remove();
  if (running !== own) return false;
  const reply = printOutput(answer.failed ? 'failed' : answer.confirm ? 'confirm' : 'reply', (answer.lines || []).join('\n'));
  if (answer.table?.columns.length) {
    $('output').append(element('div', 'table', ...aggregateTable(answer.table), element('details', '', element('summary', 'note', `${rowCount(answer.table)} · as text`), reply)));
    $('output').scrollTop = $('output').scrollHeight;
  }
  if (answer.state) showPrompt(answer.state);
  return !answer.failed && !answer.confirm;
}

// runText runs the lines of a text in order, up to the first that fails. A confirmation holds for one text at one prompt.
async function runText(text, own) {
  const prompt = $('prompt').textContent, confirmed = toConfirm === prompt + text;
  toConfirm = null;
  const {lines, drastic, problem} = await post('split', {text, database: promptState.database, multi: promptState.multi}).catch(error => ({problem: error.message}));
  if (running !== own) return;
  if (problem || drastic && !confirmed) {
    printOutput('said', `${prompt} ${text}`);
    if (problem) return printOutput('failed', problem);
    toConfirm = prompt + text;
    return printOutput('confirm', `${drastic.join(' and ')} cannot be undone. ${lines.length > 1 ? 'Nothing has run. Enter the lines again to run them.' : 'Enter the line again to run it.'}`);
  }
  const left = lines || [];
  if (left.length > 1) $('run').textContent = 'Stop';
  while (left.length && !own.stopped) own.stopped = !await runLine(left.shift(), confirmed, own) || own.stopped;
  if (left.length && running === own) printOutput('confirm', `Stopped. ${counted(left.length, 'line')} did not run:\n${left.join('\n')}`);
}

function endRun() {
  running = null;
  $('line').readOnly = false;
  $('run').textContent = 'Run';
}

$('enter').onsubmit = async event => {
  event.preventDefault();
  const input = $('line'), text = input.value.replace(/\n+$/, ''), own = {stopped: false};
  if (running && event.submitter && $('run').textContent === 'Stop') running.stopped = true;
  if (!text.trim() || running) return;
  input.value = '';
  suggest();
  if (earlier.at(-1) !== text && earlier.push(text) > historyMax) earlier.shift();
  recalled = earlier.length;
  running = own;
  input.readOnly = true;
  await runText(text, own);
  if (running === own) endRun();
};

$('line').oninput = suggest;
$('line').onkeydown = event => {
  const input = $('line'), step = {ArrowUp: -1, ArrowDown: 1}[event.key];
  if (event.isComposing) return;
  if (event.key === 'Escape') input.blur();
  if (event.key === 'Tab' && !event.shiftKey && completeByTab()) event.preventDefault();
  if (event.key === 'Enter' && !event.shiftKey) {
    event.preventDefault();
    input.form.requestSubmit();
  }
  // In several lines that are being written, the arrows move the caret.
  if (!step || running || input.value.includes('\n') && input.value !== earlier[recalled]) return;
  event.preventDefault();
  recalled = Math.min(Math.max(recalled + step, 0), earlier.length);
  input.value = earlier[recalled] || '';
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
  // begin leaves an open transaction in the prompt after a new login, so that its next line is refused.
  begin() {
    if (!promptState) showPrompt({database: usableDatabase(keptInTab.get('command database')), multi: false, watching: false});
  },
  show() {
    $('line').focus();
    if (!catalog.length) catalogLoaded = loadCatalog();
  },
  forget() {
    clearOutput();
    earlier.length = recalled = 0;
    catalog = [];
    toConfirm = promptState = null;
    endRun();
    $('line').value = '';
    suggest();
  },
};
