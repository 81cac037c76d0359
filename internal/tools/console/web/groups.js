// The consumer groups of a stream, with their consumers and pending entries.
import {post} from './api.js';
import {listedName} from './bytes.js';
import {button, counted, duration, element} from './dom.js';

const groupName = base64 => listedName(atob(base64 || '').slice(0, 200)) || '""';
const figure = n => n.toLocaleString('en');

// figureTable has the names in its first column, and figures in the others.
function figureTable(className, columns, rows) {
  const cells = (tag, texts) => element('tr', '', ...texts.map((text, i) => element(tag, i ? 'number' : 'data', text)));
  return element('table', `rows figured ${className}`, element('thead', '', cells('th', columns)), element('tbody', '', ...rows.map(row => cells('td', row))));
}

// groupsView loads itself. choice has the group and the consumer, in base64, and the cursors of the pending entries. The view
// changes choice, so that a reload shows the same group.
export function groupsView(key, choice, viewEntry) {
  const view = element('div', 'groups', element('p', 'note', 'Loading…'));
  let latest;
  const load = async change => {
    Object.assign(choice, change);
    const request = {database: key.database, key: btoa(key.name), group: choice.group, consumer: choice.consumer, cursor: choice.cursors?.at(-1)};
    latest = request;
    try {
      const answer = await post('groups', request);
      if (latest !== request) return;
      if (choice.group === undefined && answer.groupCount === 1) return load({group: answer.groups[0].name ?? '', cursors: ['']});
      view.replaceChildren(...groupTables(answer, choice, load, viewEntry).filter(Boolean));
    } catch (error) {
      if (latest !== request) return;
      Object.assign(choice, {group: undefined, consumer: undefined, cursors: ['']}); // which may be gone
      view.replaceChildren(element('p', 'caution', error.message));
    }
  };
  load();
  return view;
}

function groupTables({groups, groupCount, consumers, pending, next}, choice, load, viewEntry) {
  if (!groups) return [element('p', 'empty', 'This stream has no consumer groups.')];
  const link = (label, pressed, onclick) => Object.assign(button(label, onclick, 'link'), {ariaPressed: pressed, title: label});
  const cutNote = (listed, all, noun) => listed < all && element('p', 'note', `The first ${listed} of ${counted(all, noun)}.`);
  const tables = [
    figureTable('of-groups', ['Group', 'Consumers', 'Pending', 'Lag', 'Last delivered'], groups.map(({name, ...g}) => [
      link(groupName(name), (name ?? '') === choice.group, () => load({group: name ?? '', consumer: undefined, cursors: ['']})),
      figure(g.consumers), figure(g.pending), g.lag === null ? 'unknown' : figure(g.lag), g.lastDelivered])),
    cutNote(groups.length, groupCount, 'group'),
  ];
  if (choice.group === undefined) return [...tables, element('p', 'note', 'Select a group to see its consumers and pending entries.')];
  const {cursors} = choice, owner = choice.consumer ?? choice.group;
  return [...tables,
    element('h3', '', `Consumers of ${groupName(choice.group)}`),
    consumers ? figureTable('of-consumers', ['Consumer', 'Pending', 'Idle'], consumers.map(({name, ...c}) => [
      link(groupName(name), (name ?? '') === choice.consumer, () => load({consumer: (name ?? '') === choice.consumer ? undefined : name ?? '', cursors: ['']})),
      figure(c.pending), duration(c.idleMillis)])) : element('p', 'note', 'None.'),
    cutNote(consumers?.length, groups.find(g => g.name === choice.group)?.consumers, 'consumer'),
    element('h3', '', `Pending entries of ${groupName(owner)}`),
    pending ? figureTable('of-pending', ['ID', 'Consumer', 'Idle', 'Deliveries'], pending.map(p => [
      link(p.id, null, () => viewEntry(p.id)), groupName(p.consumer), duration(p.idleMillis), figure(p.deliveries)])) : element('p', 'note', 'None.'),
    (next || cursors.length > 1) && element('div', 'bar pager',
      Object.assign(button('Previous', () => load({cursors: cursors.slice(0, -1)})), {disabled: cursors.length === 1}), element('span', 'note', `Page ${cursors.length}`),
      Object.assign(button('Next', () => load({cursors: [...cursors, next]})), {disabled: !next})),
  ];
}
