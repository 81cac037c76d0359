// The one dialog, in which the page asks before it changes anything.
import {$, say} from './dom.js';

// underWay is set while the dialog's action can no longer be cancelled. The user cannot close the dialog then.
let underWay = false;

// openDialog stays open, with the user's input, if submit throws or returns false. Without submit the dialog only shows something.
// The action is under way as soon as it is submitted, unless it is cancellable: such a submit calls showUnderWay itself.
export function openDialog(title, content, action, submit, {cancellable = false} = {}) {
  const accept = $('dialog-accept'), form = $('dialog-form');
  $('dialog-title').textContent = title;
  $('dialog-content').replaceChildren(...content.filter(Boolean));
  say($('dialog-problem'), '');
  offerAction(action);
  accept.disabled = false;
  offerCancel(submit ? 'Cancel' : 'Close');
  const onsubmit = async event => {
    event.preventDefault();
    if (!submit || accept.disabled) return;
    accept.disabled = true;
    say($('dialog-problem'), '');
    if (!cancellable) showUnderWay();
    let done = false, problem = '';
    try {
      done = await submit() !== false;
    } catch (error) {
      problem = error.message;
    }
    if (form.onsubmit !== onsubmit) return; // another dialog has opened meanwhile
    offerCancel('Cancel');
    accept.disabled = false;
    say($('dialog-problem'), problem);
    if (done) closeDialog();
  };
  form.onsubmit = onsubmit;
  $('dialog').showModal();
  ($('dialog-content').querySelector('textarea, input[type=text]') || $('dialog-cancel')).focus();
}

function offerCancel(label) {
  underWay = false;
  say($('dialog-state'), '');
  $('dialog').removeAttribute('closedby');
  Object.assign($('dialog-cancel'), {textContent: label, disabled: false, onclick: closeDialog});
}

// showUnderWay takes Cancel away until submit has ended. With stop, the dialog offers Stop in its place.
export function showUnderWay(stop) {
  const cancel = $('dialog-cancel');
  underWay = true;
  say($('dialog-state'), `Under way: waiting for the server.${stop ? '' : ' This can no longer be cancelled.'}`);
  $('dialog').setAttribute('closedby', 'none');
  cancel.disabled = !stop;
  if (!stop) return;
  cancel.textContent = 'Stop';
  cancel.onclick = () => {
    cancel.disabled = true;
    say($('dialog-state'), 'Stopping as soon as the server answers. What is done by then stays done.');
    stop();
  };
}

// offerAction labels the button that submits the dialog.
export function offerAction(action) {
  say($('dialog-accept'), action);
  $('dialog-accept').className = /^(Delete|Remove)/.test(action) ? 'primary danger' : 'primary';
}

export function closeDialog() {
  offerCancel('Cancel');
  $('dialog').close();
  for (const id of ['dialog-title', 'dialog-content']) $(id).replaceChildren();
}

// Not every browser knows closedby.
addEventListener('keydown', event => {
  if (underWay && event.key === 'Escape') event.preventDefault();
});
// The first click of a double click may have changed what the button does.
$('dialog-accept').onclick = event => {
  if (event.detail > 1) event.preventDefault();
};
