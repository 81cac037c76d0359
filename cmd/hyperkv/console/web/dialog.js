// The one dialog, in which the page asks before it changes anything.
import {$, say} from './dom.js';

// openDialog stays open, with the user's input, if submit throws or returns false. Without submit the dialog only shows something.
export function openDialog(title, content, action, submit) {
  const accept = $('dialog-accept'), form = $('dialog-form');
  $('dialog-title').textContent = title;
  $('dialog-content').replaceChildren(...content.filter(Boolean));
  say($('dialog-problem'), '');
  offerAction(action);
  accept.disabled = false;
  $('dialog-cancel').textContent = submit ? 'Cancel' : 'Close';
  const onsubmit = async event => {
    event.preventDefault();
    if (!submit || accept.disabled) return;
    accept.disabled = true;
    say($('dialog-problem'), '');
    let done = false, problem = '';
    try {
      done = await submit() !== false;
    } catch (error) {
      problem = error.message;
    }
    if (form.onsubmit !== onsubmit) return; // another dialog has opened meanwhile
    accept.disabled = false;
    say($('dialog-problem'), problem);
    if (done) closeDialog();
  };
  form.onsubmit = onsubmit;
  $('dialog').showModal();
  ($('dialog-content').querySelector('textarea, input[type=text]') || $('dialog-cancel')).focus();
}

// offerAction labels the button that submits the dialog.
export function offerAction(action) {
  say($('dialog-accept'), action);
  $('dialog-accept').className = /^(Delete|Remove)/.test(action) ? 'primary danger' : 'primary';
}

export function closeDialog() {
  $('dialog').close();
  for (const id of ['dialog-title', 'dialog-content']) $(id).replaceChildren();
}

$('dialog-cancel').onclick = closeDialog;
// The first click of a double click may have changed what the button does.
$('dialog-accept').onclick = event => {
  if (event.detail > 1) event.preventDefault();
};
