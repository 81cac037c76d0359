// The page of pub/sub channels, with a live tail.
import {post} from './api.js';
import {escaped, listedName, printedName} from './bytes.js';
import {$, amount, counted, element, pages, say} from './dom.js';
import {bytesField} from './editor.js';
import {loadPanels} from './panels.js';
import {printedGlob, readGlob, readName} from './typed.js';

const tailEveryMillis = 400;
const tailRowsMax = 500;

// tail is the subscription under way, null without one.
let tail = null;

function drawMessage({millis, channel, data, bytes}) {
  const text = atob(data || ''), cut = bytes > text.length ? `… (${amount(bytes, 'bytes')})` : '';
  $('messages').prepend(element('li', '', element('time', '', new Date(millis).toLocaleTimeString('en-GB')),
    element('b', '', listedName(atob(channel || ''))), element('span', '', escaped(text) + cut)));
}

function stopTail(why = '') {
  if (tail?.id) post('tail', {id: tail.id, stop: true}).catch(() => {}); // a tail that is not polled ends by itself
  tail = null;
  $('listen').textContent = 'Subscribe';
  $('tail-state').textContent = '';
  say($('tail-problem'), why);
}

async function follow() {
  const own = {received: 0, dropped: 0};
  tail = own;
  $('listen').textContent = 'Unsubscribe';
  $('messages').replaceChildren();
  say($('tail-problem'), '');
  try {
    const kind = $('tail-kind').value, [read, print] = kind === 'pattern' ? [readGlob, printedGlob] : [readName, printedName], channel = read($('tail-channel').value);
    own.id = (await post('tail', {kind, channel: btoa(channel)})).id;
    while (tail === own) {
      const {messages, dropped, ended} = await post('tail', {id: own.id});
      if (tail !== own) return;
      for (const message of messages || []) drawMessage(message);
      while ($('messages').children.length > tailRowsMax) $('messages').lastChild.remove();
      own.dropped += dropped;
      own.received += dropped + (messages?.length || 0);
      $('tail-state').textContent = `subscribed to ${print(channel)}: ${counted(own.received, 'message')}${own.dropped ? `, ${own.dropped} too fast to show` : ''}`;
      if (ended) throw new Error(ended);
      await new Promise(resolve => setTimeout(resolve, tailEveryMillis));
    }
    await post('tail', {id: own.id, stop: true});
  } catch (error) {
    if (tail === own) stopTail(error.message);
  }
}

$('tail').onsubmit = event => {
  event.preventDefault();
  if (tail) stopTail();
  else follow();
};

const messageField = bytesField('Message', '', 2);
messageField.input.id = 'publish-message';
messageField.input.addEventListener('keydown', event => {
  if (event.key !== 'Enter' || event.defaultPrevented || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  $('publish').requestSubmit();
});
$('publish-channel').after(messageField);

$('publish').onsubmit = async event => {
  event.preventDefault();
  try {
    const channel = readName($('publish-channel').value), receivers = await post('publish', {channel: btoa(channel), message: btoa(messageField.read())});
    $('published').textContent = `published to ${printedName(channel)}: received by ${counted(receivers, 'subscriber')} of this server`;
  } catch (error) {
    $('published').textContent = error.message;
  }
};

pages.channels = {
  show: () => loadPanels('channels'),
  hide: stopTail,
  forget() {
    stopTail();
    for (const id of ['messages', 'published']) $(id).replaceChildren();
    for (const id of ['tail', 'publish']) $(id).reset();
    messageField.clear();
  },
};
