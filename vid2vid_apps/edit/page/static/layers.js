// The list of things, painted regions and keyframes. There, each can be deleted, or limited to a range of frames.

import { $, about, change, element, fill, isIn, last, model, onChange, seek, selectedThing, update } from './model.js';
import { moveLogo } from './pictures.js';

const DONE = { remove: 'Removed', cut_out: 'Cut out', blur: 'Blurred', colour: 'Coloured', mask: 'Selected' };
const THING_COLOURS = ['#5b9bff', '#2ec4b6', '#ff7bc1', '#c5d86d'];
const number = t => about.numbers[t];
const ends = ({ range }) => range ?? [0, last];

export function colourOf(layer) {
  if (layer.kind !== 'thing') return layer.colour ?? '#b48cff';
  return (layer.settings.do === 'colour' && layer.settings.colour) || THING_COLOURS[model.state.layers.indexOf(layer) % THING_COLOURS.length];
}

export async function setThing(layer, values) {
  if (await change('set_thing', { thing: layer.name, settings: { ...layer.settings, ...values } })) return;
  delete $('layers').dataset.version; // a checkbox or a slider still has the refused value
  update();
}

export function deleteLayer(layer) {
  if (layer.kind === 'thing') change('delete_thing', { thing: layer.name });
  if (layer.kind === 'paint') change('delete_region', { region: layer.name });
  if (layer.kind === 'key') change('delete_keyframe', { t: layer.marks[0] });
}

// Returns a range of frame numbers with another first (0) or last (1) one. The other end gives way.
function withEnd(range, end, to) {
  const frames = range.with(end, Math.max(number(0), Math.min(number(last), to)));
  return frames.with(1 - end, (end ? Math.min : Math.max)(...frames));
}

// Sets the first (0) or the last (1) frame of a layer, by its number.
export function limit(layer, end, to) {
  const frames = withEnd(ends(layer).map(number), end, to);
  const wanted = frames[0] === number(0) && frames[1] === number(last) ? null : frames;
  if (layer.kind === 'thing') setThing(layer, { frames: wanted });
  if (layer.kind === 'paint') change('limit_region', { region: layer.name, frames: wanted });
}

function titles(layer) {
  const frame = number(layer.marks[0]), range = layer.range ? `, frames ${ends(layer).map(number).join(' to ')}` : '';
  if (layer.kind === 'key') return [`Keyframe ${frame}`, layer.found];
  if (layer.kind === 'paint') return ['Paint or logo', `Made in frame ${frame}, shown in ${layer.range ? `frames ${ends(layer).map(number).join(' to ')}` : 'its whole shot'}`];
  return [layer.name, `${layer.settings.invert ? 'Everything else: ' : ''}${DONE[layer.settings.do]}${range}`];
}

// Returns the fields for a range of frame numbers. `setEnd` gets the end, 0 or 1, and its new number.
function rangeFields(range, setEnd, labels, buttons, shortcuts = '') {
  const typed = (end, field) => {
    const to = Math.round(field.valueAsNumber);
    field.value = range[end]; // a change builds the field again
    if (!Number.isNaN(to)) setEnd(end, to);
  };
  const fields = range.flatMap((value, end) => [
    element('span', {}, ['From', 'To'][end]),
    element('input', { type: 'number', value, ariaLabel: labels[end], onchange: event => typed(end, event.target) }),
    element('button', { textContent: buttons[end], title: shortcuts[end] ?? '', onclick: () => setEnd(end, number(model.t)) }),
  ]);
  return element('div', { className: 'range' }, ...fields);
}

// Returns the ranges in which the user says that a thing cannot be seen, and the buttons that add one.
function absences(layer) {
  const { absent } = layer.settings, set = ranges => setThing(layer, { absent: ranges });
  const add = (textContent, range) =>
    element('button', { textContent, onclick: () => isIn(layer.absent, model.t) || set([...absent, range().map(number)]) });
  const shot = () => [model.state.cuts.findLast(t => t <= model.t) ?? 0, (model.state.cuts.find(t => t > model.t) ?? last + 1) - 1];
  const fields = (range, n) =>
    element(
      'div',
      { className: 'absence' },
      element('span', {}, 'Not in view'),
      element('button', { className: 'icon', textContent: '✕', ariaLabel: 'Delete this absence', onclick: () => set(absent.toSpliced(n, 1)) }),
      rangeFields(range, (end, to) => set(absent.with(n, withEnd(range, end, to))), ['First frame without it', 'Last frame without it'], ['Absent from here', 'Absent until here']),
    );
  return [add('It is not in this frame', () => [model.t, model.t]), model.state.cuts.length && add('It is not in this shot', shot), ...absent.map(fields)];
}

async function rename(layer, field) {
  const name = field.value.trim();
  if (name === layer.name || !(await change('rename_thing', { thing: layer.name, name }))) field.value = layer.name;
  else if (model.selected === layer.name) update({ selected: name });
}

function strengthField(layer) {
  const value = element('output', {}, `${layer.settings.strength}×`);
  const slider = element('input', { type: 'range', min: 0.1, max: 3, step: 0.1, value: layer.settings.strength });
  slider.oninput = () => (value.textContent = `${slider.value}×`);
  slider.onchange = () => setThing(layer, { strength: slider.valueAsNumber });
  return element('label', {}, 'Strength', slider, value);
}

function thingOptions(layer) {
  const { name: thing, settings, marks } = layer;
  const checkbox = (name, text) =>
    element('label', {}, element('input', { type: 'checkbox', checked: settings[name], onchange: event => setThing(layer, { [name]: event.target.checked }) }), text);
  return element(
    'div',
    { className: 'more' },
    element('label', {}, 'Name', element('input', { type: 'text', value: thing, maxLength: 60, onchange: event => rename(layer, event.target) })),
    settings.do === 'remove' && checkbox('shadow', 'With its shadow'),
    settings.do === 'blur' && strengthField(layer),
    !['remove', 'mask'].includes(settings.do) && checkbox('invert', 'Everything else instead'),
    checkbox('still', 'Do not track (time stamp)'),
    marks.length > 1 && marks.includes(model.t) && element('button', { textContent: 'Unmark this frame', onclick: () => change('delete_mask', { thing, t: model.t }) }),
    isIn(layer.unsure, model.t) && element('button', { textContent: 'Confirm the outline', onclick: () => change('confirm_outline', { thing, t: model.t }) }),
    ...absences(layer),
  );
}

const paintOptions = layer =>
  element('div', { className: 'more' }, element('button', { textContent: 'Move it, or set its opacity', onclick: () => moveLogo(layer.name) }));

const isWeakBlur = ({ settings }) => settings?.do === 'blur' && settings.strength < 1 && !settings.invert;

function unsureButton({ unsure }) {
  const listed = unsure.slice(0, 4).map(([first, end]) => (first === end ? number(first) : `${number(first)}–${number(end)}`));
  const next = () => (unsure.find(([first]) => first > model.t) ?? unsure[0])[0];
  const textContent = `Unsure in frames ${listed.join(', ')}${unsure.length > 4 ? ' …' : ''}`;
  return element('button', { className: 'unsure', textContent, title: 'Go there', onclick: () => seek(next()) });
}

function row(layer) {
  const [title, detail] = titles(layer), isSelected = layer.name === model.selected;
  const select = ({ target }) => {
    if (target.closest('button, input, label')) return;
    update({ selected: layer.name, ...(layer.kind === 'thing' && { tool: 'select' }) });
    if (layer.kind !== 'thing') seek(layer.marks[0]);
  };
  return element(
    'li',
    { ariaCurrent: String(isSelected), tabIndex: 0, onclick: select, onkeydown: event => void (event.key === 'Enter' && select(event)) },
    element('i', { style: `background: ${colourOf(layer)}` }),
    element('span', {}, element('b', {}, title), element('small', {}, detail)),
    element('button', { className: 'icon', textContent: '✕', title: 'Delete', ariaLabel: `Delete ${title}`, onclick: () => deleteLayer(layer) }),
    layer.note && element('span', { className: 'unsure' }, layer.note),
    isWeakBlur(layer) && element('span', { className: 'unsure' }, 'This blur is too weak to hide a face.'),
    layer.unsure.length && unsureButton(layer),
    isSelected && layer.kind !== 'key' && rangeFields(ends(layer).map(number), (end, to) => limit(layer, end, to), ['First frame', 'Last frame'], ['Begin here', 'End here'], 'IO'),
    isSelected && layer.kind === 'thing' && thingOptions(layer),
    isSelected && layer.isStroke && paintOptions(layer),
  );
}

onChange(() => {
  const { layers } = model.state, thing = selectedThing();
  const atPlayhead = thing && [thing.marks.includes(model.t), isIn(thing.unsure, model.t)];
  fill($('layers'), [layers.map(({ followed, ...listed }) => listed), model.state.cuts, model.selected, atPlayhead], () => layers.map(row));
  $('no-layers').hidden = layers.length > 0;
});
