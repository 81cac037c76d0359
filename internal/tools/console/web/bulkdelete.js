// Deleting by pattern: the dialog that counts the keys first, and the progress of the deletion.
import {post, postChange} from './api.js';
import {printedName} from './bytes.js';
import {offerAction, openDialog, showUnderWay} from './dialog.js';
import {$, checkbox, counted, element, keptInTab, say, textInput} from './dom.js';
import {databaseBadge} from './edits.js';
import {printedGlob, readGlob} from './typed.js';

const jobPollMillis = 200;

// deletion is the ID of the job whose progress is shown.
let deletion = '';

const isActive = job => job.state === 'running' || job.state === 'waiting';

// followJob returns the final report, or null as soon as show returns false.
async function followJob(first, show) {
  for (let job = first; show(job); job = await post('bulk', {action: 'status', id: job.id})) {
    if (!isActive(job)) return job;
    await new Promise(resolve => setTimeout(resolve, jobPollMillis));
  }
  return null;
}

export function deleteByPattern(database, glob, type) {
  const input = Object.assign(textInput('Pattern'), {value: printedGlob(glob), placeholder: 'session:*'}), result = element('div', 'fields');
  const anyway = Object.assign(checkbox('Delete even though more or other keys match by then'), {hidden: true});
  // shown is the count that the user sees, for the pattern that is in the field.
  let shown = null;
  const show = job => {
    shown = job?.matched ? job : null;
    offerAction(shown ? `Delete ${counted(job.matched, 'key')}` : 'Count');
    result.replaceChildren(...job ? countReport(job) : []);
  };
  input.oninput = () => {
    show(null);
    anyway.hidden = true;
    anyway.control.checked = false;
  };
  const count = async () => {
    const text = input.value, wanted = () => input.isConnected && $('dialog').open && input.value === text;
    const started = await post('bulk', {action: 'count', database, pattern: btoa(readGlob(text)), type});
    const job = await followJob(started, ({matched, percent}) => {
      if (wanted()) result.replaceChildren(element('p', '', `Counting: ${counted(matched, 'key')} so far, ${percent}% scanned`));
      return wanted();
    });
    if (!job) await post('bulk', {action: 'stop', id: started.id});
    else if (job.state !== 'done') throw new Error(`The count has not finished: ${job.reason}`);
    return job;
  };
  const submit = async () => {
    const agreed = shown, job = await count().catch(error => {
      if (input.isConnected) show(null);
      throw error;
    });
    if (!job) return false;
    show(job);
    if (!agreed || !job.matched || agreed.pattern !== job.pattern) return false;
    const difference = !anyway.control.checked && countDifference(agreed, job);
    if (difference) {
      anyway.hidden = false;
      throw new Error(`Nothing was deleted: ${difference}.`);
    }
    let stopped = false;
    showUnderWay(() => { stopped = true; });
    const {id} = await postChange('bulk', {action: 'delete', database, id: job.id});
    if (stopped) stopDeletion(id);
    followDeletion(id);
  };
  // Enter in the field only counts: the key that has asked for the count must not also confirm it.
  input.onkeydown = event => {
    if (event.key === 'Enter') show(null);
  };
  openDialog('Delete keys by pattern', [element('p', 'target', databaseBadge(database), type ? `keys of the type ${type}` : 'keys of all types'),
    element('label', 'field', element('span', 'label', 'Pattern'), input, element('span', 'note', 'A prefix needs its *, because the whole name must match.')), result, anyway], 'Count', submit, {cancellable: true});
}

// countDifference says what a count has found beyond the count that the user has agreed to. Scans of the same keys name the same sample.
function countDifference(agreed, job) {
  if (job.matched > agreed.matched) return `${counted(job.matched, 'key')} match now, not ${agreed.matched.toLocaleString('en')}`;
  return job.sample.every(name => agreed.sample.includes(name)) ? '' : 'the list now has keys that it did not have before';
}

function countReport({matched, denied, sample}) {
  const names = (sample || []).map(name => printedName(atob(name).slice(0, 300)));
  return [element('p', 'label', matched ? `${counted(matched, 'key')} will be deleted${matched > names.length ? ', such as' : ''}:` : 'No keys match.'),
    matched > 0 && element('pre', 'content', names.join('\n')), denied > 0 && element('p', 'note', `${counted(denied, 'other key')} will stay: you may not delete them.`)].filter(Boolean);
}

function drawDeletion(job) {
  const what = `${counted(job.matched, 'key')} of ${printedGlob(atob(job.pattern))} in db${job.database}`, active = isActive(job);
  const end = {running: `: ${job.percent}%`, done: '.'}[job.state] ?? `; ${job.state}: ${job.reason}`;
  $('deletion-state').textContent = `Deleted ${what}${end}`;
  Object.assign($('deletion-progress'), {hidden: !active, value: job.percent / 100});
  $('deletion-stop').textContent = active ? 'Stop' : 'Dismiss';
  $('deletion').hidden = false;
}

// followDeletion shows a job to its end. The job runs on the server, so a reload only has to ask for it again.
export async function followDeletion(id = keptInTab.get('deletion')) {
  if (!id) return;
  deletion = id;
  keptInTab.set('deletion', id);
  try {
    await followJob(await post('bulk', {action: 'status', id}), job => {
      if (deletion === id) drawDeletion(job);
      return deletion === id;
    });
    if (deletion === id) keptInTab.set('deletion', '');
  } catch (error) {
    if (deletion !== id) return;
    if (error.answered) keptInTab.set('deletion', '');
    say($('deletion-state'), `The deletion may be incomplete, and its progress is unknown. ${error.message}`);
    $('deletion-progress').hidden = true;
    $('deletion-stop').textContent = 'Dismiss';
    $('deletion').hidden = false;
  }
  if (deletion !== id) return;
  deletion = '';
  $('browser').dispatchEvent(new Event('keysdeleted'));
}

export function forgetDeletion() {
  deletion = '';
  $('deletion').hidden = true;
  $('deletion-state').replaceChildren();
}

const stopDeletion = id => post('bulk', {action: 'stop', id}).catch(error => say($('scan-problem'), error.message));

$('deletion-stop').onclick = () => deletion ? stopDeletion(deletion) : forgetDeletion();
