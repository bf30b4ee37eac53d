// What the pointer does on the picture: it selects things, mends their outlines, paints and erases.

import { setThing } from './layers.js';
import { $, about, change, fetchState, model, onChange, post, selectedThing, svg, update } from './model.js';
import { followPen } from './pen.js';
import { colourAt, scale, showUntilDrawn, thingsAt } from './viewer.js';

const REST = 250; // milliseconds that the playhead rests before SAM 2 looks at its frame
const canvas = $('picture');
let mode = 'click'; // how an outline is corrected: click, add or take
let isPicking = false, holdsAlt = false;
let stroke = null; // the one that is being drawn
let clicks = Promise.resolve(); // each needs the answer to the one before
let target = { thing: null }; // shared by clicks that wait, so that they get the name of a new thing
let added = null; // { t, point, target } of the last click that added to a thing
let prepared = null, restTimer;

const brushWidth = () => Math.max(1, (Math.max(about.width, about.height) / 640) * 100 ** ($('size').value / 100));
const usesBrush = () => ['brush', 'eraser'].includes(model.tool) || (model.tool === 'select' && mode !== 'click');
const inFootage = point => point.map(value => Math.round(10 * (((value + 0.5) * about.width) / canvas.width - 0.5)) / 10);

// Sends a change of an outline, and shows the new one at once. It belongs to the thing that was selected when it was made.
function changeOutline(name, values, node) {
  if (target.thing !== (selectedThing()?.name ?? null)) target = { thing: selectedThing()?.name ?? null };
  const own = target;
  clicks = clicks.then(async () => {
    const answer = await post(`changes/${name}`, { ...values, thing: own.thing });
    node?.remove();
    if (!answer) return;
    const preview = showUntilDrawn({ t: values.t, thing: answer.thing, outline: answer.outline });
    await fetchState();
    const isStillSelected = own === target && own.thing === (selectedThing()?.name ?? null);
    own.thing = answer.thing;
    preview.isSaved = true;
    update(isStillSelected ? { selected: answer.thing } : {});
  });
}

function click(point) {
  const [other] = thingsAt(point);
  if (other && !thingsAt(point).includes(model.selected)) return update({ selected: other });
  askSam('click', point);
  if (!other) added = { t: model.t, point, target };
}

function askSam(name, point) {
  changeOutline(name, { t: model.t, point }, $('dots').appendChild(svg('circle', { cx: point[0], cy: point[1], r: 6 / scale() })));
  update();
}

function began(at) {
  const point = inFootage(at);
  update({ direction: 0 });
  if (model.tool === 'brush' && (isPicking || holdsAlt)) {
    $('colour').value = colourAt(point);
    isPicking = false;
    update();
  } else if (usesBrush()) {
    const colour = { brush: $('colour').value, eraser: '#ffffff88', select: mode === 'add' ? '#5b9bff99' : '#ff5b5b99' }[model.tool];
    const node = $('strokes').appendChild(svg('polyline', { stroke: colour, 'stroke-width': brushWidth() }));
    stroke = { node, t: model.t, tool: model.tool, points: [point] };
  } else if (model.tool === 'select') click(point);
  return stroke !== null;
}

function moved(_, at) {
  stroke.points.push(inFootage(at));
  stroke.node.setAttribute('points', stroke.points.join(' '));
}

async function ended() {
  const { node, tool, t, points } = stroke, values = { t, points, width: brushWidth() };
  stroke = null;
  if (tool === 'select') return changeOutline('mend', { ...values, add: mode === 'add' }, node);
  const preview = showUntilDrawn({ t, node });
  await (tool === 'brush' ? change('stroke', { ...values, colour: $('colour').value }) : change('erase', values));
  preview.isSaved = true;
  update();
}

function hint() {
  const thing = selectedThing();
  if (model.tool === 'brush') return isPicking ? 'Click the colour in the image.' : 'Paint on one frame. The paint sticks to what is under it in all other frames.';
  if (model.tool === 'eraser') return 'Rub out paint and logos, in any frame that shows them.';
  if (mode !== 'click') return `Brush over what ${mode === 'add' ? 'belongs' : 'does not belong'} to the thing.`;
  if ($('dots').children.length) return 'Looking at the frame. The first click on a frame takes a few seconds.';
  if (!thing) return 'Click a person, an animal or an object to remove it, cut it out, blur it or colour it.';
  const correct = 'Click outside the outline to add to it, and inside to take away.';
  if (thing.marks.length > 1) return `${correct} Each frame follows the nearest marked one (◆), so a part that is missing everywhere must be added in each of them.`;
  if (thing.settings.do === 'mask') return `${correct} For a face alone, click it and press Smaller part. Then choose what to do with it.`;
  const shadow = thing.settings.shadow ? 'The shadow that is found appears in the outline; Brush + adds what is missing. ' : '';
  return `${correct} ${shadow}For another thing, press New thing first.`;
}

function showOptions() {
  const settings = selectedThing()?.settings;
  if (!settings && mode === 'take') mode = 'click';
  for (const button of $('actions').children) Object.assign(button, { disabled: !settings, ariaPressed: settings?.do === button.dataset.do });
  for (const button of $('modes').children) Object.assign(button, { ariaPressed: mode === button.dataset.mode, disabled: !settings && button.dataset.mode === 'take' });
  $('smaller').disabled = !settings || added?.t !== model.t || added.target.thing !== model.selected;
  $('new-thing').disabled = !settings;
  $('thing-colour').hidden = settings?.do !== 'colour';
  if (settings?.colour && document.activeElement !== $('thing-colour')) $('thing-colour').value = settings.colour;
  $('pick').ariaPressed = isPicking;
  $('size-option').hidden = !usesBrush();
  if (['select', 'brush', 'eraser'].includes(model.tool)) $('hint').textContent = hint();
}

// It takes seconds, so it is only done while the pointer is over the picture.
function prepareSoon() {
  const isWanted = () => model.state.canSelect && model.tool === 'select' && mode === 'click' && !model.direction && canvas.matches(':hover') && prepared !== model.t;
  if (!isWanted() || restTimer?.t === model.t) return;
  clearTimeout(restTimer?.id);
  const prepare = () => {
    restTimer = null;
    if (isWanted()) post(`prepare/${(prepared = model.t)}`);
  };
  restTimer = { t: model.t, id: setTimeout(prepare, REST) };
}

export function deselect() {
  mode = 'click';
  target = { thing: null };
  update({ selected: null });
}

const brush = () => (usesBrush() && !isPicking ? (brushWidth() * canvas.width) / about.width : 0);
canvas.addEventListener('pointerdown', event => (holdsAlt = event.altKey));
canvas.addEventListener('pointermove', prepareSoon);
followPen({ canvas, ring: $('ring'), brush, began, moved, ended });

for (const button of $('actions').children) {
  button.onclick = () => {
    const thing = selectedThing(), action = button.dataset.do;
    if (action === thing.settings.do) return;
    const colour = action === 'colour' ? $('thing-colour').value : null;
    setThing(thing, { do: action, colour, shadow: action === 'remove', steady: ['cut_out', 'colour'].includes(action), invert: thing.settings.invert && action !== 'remove' });
  };
}
for (const button of $('modes').children) button.onclick = () => ((mode = button.dataset.mode), update());
$('thing-colour').onchange = event => setThing(selectedThing(), { colour: event.target.value });
$('smaller').onclick = () => askSam('smaller', added.point);
$('new-thing').onclick = deselect;
$('pick').onclick = () => ((isPicking = !isPicking), update());
onChange(showOptions);
onChange(prepareSoon);
