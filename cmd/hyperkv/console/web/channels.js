// The page of pub/sub channels, with a live tail.
import {post} from './api.js';
import {escaped, utf8} from './bytes.js';
import {$, amount, counted, element, pages, say} from './dom.js';
import {loadPanels} from './panels.js';

const tailEveryMillis = 400;
const tailRowsMax = 500;

// tail is the subscription under way, null without one.
let tail = null;

function drawMessage({millis, channel, data, bytes}) {
  const text = atob(data || ''), cut = bytes > text.length ? `… (${amount(bytes, 'bytes')})` : '';
  $('messages').prepend(element('li', '', element('time', '', new Date(millis).toLocaleTimeString('en-GB')),
    element('b', '', escaped(atob(channel || ''))), element('span', '', escaped(text) + cut)));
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
    own.id = (await post('tail', {kind: $('tail-kind').value, channel: btoa(utf8($('tail-channel').value))})).id;
    while (tail === own) {
      const {messages, dropped, ended} = await post('tail', {id: own.id});
      if (tail !== own) return;
      for (const message of messages || []) drawMessage(message);
      while ($('messages').children.length > tailRowsMax) $('messages').lastChild.remove();
      own.dropped += dropped;
      own.received += dropped + (messages?.length || 0);
      $('tail-state').textContent = `subscribed: ${counted(own.received, 'message')}${own.dropped ? `, ${own.dropped} too fast to show` : ''}`;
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

$('publish').onsubmit = async event => {
  event.preventDefault();
  const request = {channel: btoa(utf8($('publish-channel').value)), message: btoa(utf8($('publish-message').value))};
  $('published').textContent = await post('publish', request).then(n => `received by ${counted(n, 'subscriber')} of this server`, error => error.message);
};

pages.channels = {
  show: () => loadPanels('channels'),
  hide: stopTail,
  forget() {
    stopTail();
    for (const id of ['messages', 'published']) $(id).replaceChildren();
    for (const id of ['tail', 'publish']) $(id).reset();
  },
};
