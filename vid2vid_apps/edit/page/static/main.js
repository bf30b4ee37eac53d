// Joins the parts of the page: the buttons around the picture, the messages, and the keyboard.

import { deleteLayer, limit } from './layers.js';
import { $, about, change, element, fill, last, model, onChange, poll, post, seek, selectedLayer, update } from './model.js';
import { cancelLogo, placeLogo } from './pictures.js';
import { save } from './saving.js';
import './timeline.js';
import { deselect } from './tools.js';
import { zoom } from './viewer.js';

const clock = t => `${Math.floor(t / about.rate / 60)}:${((t / about.rate) % 60).toFixed(2).padStart(5, '0')}`;
const togglePlay = () => update({ direction: model.direction ? 0 : 1 });
const resizeBrush = step => ($('size').valueAsNumber += step);
const withSelected = action => selectedLayer() && action(selectedLayer());

function jump(direction) {
  const { layers, cuts } = model.state;
  const stops = [0, last, ...cuts, ...layers.flatMap(layer => [...layer.marks, ...layer.unsure.map(([first]) => first)])];
  const distances = stops.map(t => (t - model.t) * direction).filter(distance => distance > 0);
  if (distances.length) seek(model.t + direction * Math.min(...distances));
}

function show() {
  const { state, t, tool } = model;
  if (document.activeElement !== $('frame')) $('frame').value = about.numbers[t];
  $('time').textContent = `${clock(t)} of ${clock(last + 1)}`;
  $('play').classList.toggle('playing', model.direction !== 0);
  $('undo').disabled = !state.canUndo;
  $('redo').disabled = !state.canRedo;
  for (const button of $('tools').children) button.ariaPressed = button.dataset.tool === tool;
  for (const options of document.querySelectorAll('[data-for]')) options.hidden = options.dataset.for !== tool;
  const activity = ({ title, progress, left }) => element('label', {}, title, element('progress', progress === null ? {} : { value: progress }), left);
  fill($('activities'), state.activities, () => state.activities.map(activity));
  const offline = `the server does not answer. Your edits are saved: resume with “vid2vid edit ${about.name}”`;
  const problems = [model.isOffline && offline, model.message, ...state.problems].filter(Boolean);
  fill($('messages'), problems, () => problems.map(line => element('p', { className: 'problem' }, line)));
  fill($('notices'), state.notices, () => state.notices.map(line => element('p', {}, line)));
}

const KEYS = {
  ' ': togglePlay,
  j: () => update({ direction: -1 }),
  k: () => update({ direction: 0 }),
  l: () => update({ direction: 1 }),
  arrowleft: event => seek(model.t - (event.shiftKey ? 10 : 1)),
  arrowright: event => seek(model.t + (event.shiftKey ? 10 : 1)),
  arrowup: () => jump(-1),
  arrowdown: () => jump(1),
  home: () => seek(0),
  end: () => seek(last),
  i: () => withSelected(layer => limit(layer, 0, about.numbers[model.t])),
  o: () => withSelected(layer => limit(layer, 1, about.numbers[model.t])),
  delete: () => withSelected(deleteLayer),
  backspace: () => withSelected(deleteLayer),
  escape: () => (cancelLogo(), deselect()),
  c: () => update({ showsOriginal: true }),
  v: () => update({ tool: 'select' }),
  b: () => update({ tool: 'brush' }),
  e: () => update({ tool: 'eraser' }),
  p: () => update({ tool: 'picture' }),
  '[': () => resizeBrush(-5),
  ']': () => resizeBrush(5),
  '+': () => zoom(1.5),
  '=': () => zoom(1.5),
  '-': () => zoom(1 / 1.5),
  0: () => zoom(0),
  '?': () => $('keys').showModal(),
};
const WITH_CONTROL = { z: event => change(event.shiftKey ? 'redo' : 'undo'), y: () => change('redo'), s: save };

onkeydown = event => {
  const isTyping = event.target.matches('input[type="number"], input[type="text"], #key-path'), key = event.key.toLowerCase();
  if (isTyping && key === 'enter') event.target.blur();
  if (isTyping || document.querySelector('dialog[open]')) return;
  const action = key === 'enter' && !$('place').hidden ? placeLogo : (event.ctrlKey || event.metaKey ? WITH_CONTROL : KEYS)[key];
  if (!action) return;
  event.preventDefault();
  action(event);
};
onkeyup = event => void (event.key.toLowerCase() === 'c' && update({ showsOriginal: false }));
onblur = () => update({ showsOriginal: false });

document.title = `${about.name} · vid2vid edit`;
$('name').textContent = about.name;
for (const button of $('tools').children) button.onclick = () => update({ tool: button.dataset.tool });
$('undo').onclick = () => change('undo');
$('redo').onclick = () => change('redo');
$('show-keys').onclick = KEYS['?'];
$('play').onclick = togglePlay;
$('back').onclick = KEYS.arrowleft;
$('forward').onclick = KEYS.arrowright;
$('frame').onchange = ({ target }) => seek(about.numbers.findLastIndex(number => number <= target.valueAsNumber));
$('original').onpointerdown = KEYS.c;
$('original').onpointerup = $('original').onpointerleave = () => update({ showsOriginal: false });
$('zoom-in').onclick = KEYS['+'];
$('zoom-out').onclick = KEYS['-'];
$('zoom-fit').onclick = KEYS[0];
onChange(show);
poll();
post('load');
