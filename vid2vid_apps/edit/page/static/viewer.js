// Shows the frame at the playhead with its outlines. Plays, zooms and moves it.

import { cached, fetchWanted, isCurrent, onLoad } from './frames.js';
import { $, about, fill, isIn, last, model, onChange, selectedLayer, svg, update } from './model.js';

const MOST_ZOOM = 16;
const canvas = $('picture'), context = canvas.getContext('2d');
const view = { zoom: 1, x: 0.5, y: 0.5 }; // the point of the frame that is in the middle, as shares of its size
let shown = null; // the frame on the canvas
let previews = []; // what stands in for a change until its frame has been drawn

// The pixels of the screen for one of the footage.
export const scale = () => $('stage').clientWidth / about.width;

// The outlines of the things in the frame at the playhead, by their names.
export function outlines() {
  const own = previews.filter(one => one.t === model.t && one.thing).map(one => [one.thing, one.outline]);
  return { __proto__: null, ...cached(model.t)?.outlines, ...Object.fromEntries(own) };
}

export const pathOf = outline => outline.map(contour => `M${contour.join(' ')}Z`).join('');

export const thingsAt = ([x, y]) =>
  Object.entries(outlines()).filter(([, outline]) => context.isPointInPath(new Path2D(pathOf(outline)), x, y, 'evenodd')).map(([name]) => name);

export function colourAt([x, y]) {
  const factor = canvas.width / about.width;
  const levels = context.getImageData(Math.max(0, x * factor), Math.max(0, y * factor), 1, 1).data.slice(0, 3);
  return `#${[...levels].map(level => level.toString(16).padStart(2, '0')).join('')}`;
}

// `preview` has the frame `t`, and a `node` of SVG or the `outline` of a `thing`. Set `isSaved` when the state has the change.
export function showUntilDrawn(preview) {
  previews.push(preview);
  return preview;
}

function dropDrawnPreviews() {
  const isDrawn = ({ t, isSaved }) => isSaved && (t !== model.t || (isCurrent(t) && !isIn(model.state.outdated, t)));
  previews.filter(isDrawn).forEach(one => one.node?.remove());
  previews = previews.filter(one => !isDrawn(one));
}

function draw() {
  fetchWanted();
  const isMoving = model.movedRegion !== null && model.tool === 'picture'; // the result still has the logo in its old place
  const frame = cached(model.t, model.showsOriginal || isMoving);
  if (frame && frame !== shown) {
    const { width, height } = frame.bitmap;
    if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height });
    context.drawImage(frame.bitmap, 0, 0);
    shown = frame;
  }
  dropDrawnPreviews();
  if (frame) drawOutlines();
  const isUnfinished = isIn(model.state.unfinished, model.t);
  canvas.dataset.frame = frame && isCurrent(model.t, model.showsOriginal) && !isUnfinished ? model.t : '';
  $('stage').classList.toggle('original', model.showsOriginal);
  const isWaiting = model.state.layers.some(({ shown, followed }) => isIn(shown, model.t) && !isIn(followed, model.t));
  $('badge').textContent = model.showsOriginal ? 'Original' : isMoving ? 'Other layers are hidden until you place it' : isWaiting ? 'Not tracked to here yet' : isUnfinished ? 'Rough preview' : '';
  $('badge').hidden = !$('badge').textContent;
}

// While it plays, only things that would not be seen otherwise have an outline.
function drawOutlines() {
  const layer = selectedLayer(), isEditing = model.tool === 'select' && !model.direction;
  const things = model.state.layers.filter(one => one.kind === 'thing' && (isEditing || one.settings.do === 'mask'));
  const paths = things.map(({ name, settings }) => ({
    d: pathOf(outlines()[name] ?? []),
    class: `${name === model.selected ? 'selected' : ''} ${settings.do === 'mask' ? 'tinted' : ''}`,
  }));
  const [x, y, width, height] = layer?.box && layer.marks[0] === model.t && !model.movedRegion ? layer.box : [];
  fill($('outlines'), [paths, x, y, width, height], () => [...paths.map(one => svg('path', one)), ...(width ? [svg('rect', { x, y, width, height })] : [])]);
}

// It waits for a frame that has not arrived, and skips those that are late but followed by one that has.
let due = 0;
function play(now) {
  requestAnimationFrame(play);
  const step = 1000 / about.rate, after = t => (t + model.direction + last + 1) % (last + 1);
  if (!model.direction || now - due > 250) due = now;
  let t = model.t;
  for (; model.direction && now >= due && cached(after(t), model.showsOriginal); due += step) t = after(t);
  if (t !== model.t) update({ t });
}

function layOut() {
  const { clientWidth, clientHeight } = $('viewer');
  const factor = view.zoom * Math.min(clientWidth / about.width, clientHeight / about.height);
  const width = factor * about.width, height = factor * about.height;
  const inside = (share, length, room) => (length <= room ? 0.5 : Math.max(room / length / 2, Math.min(1 - room / length / 2, share)));
  Object.assign(view, { x: inside(view.x, width, clientWidth), y: inside(view.y, height, clientHeight) });
  const left = clientWidth / 2 - view.x * width, top = clientHeight / 2 - view.y * height;
  Object.assign($('stage').style, { width: `${width}px`, height: `${height}px`, left: `${left}px`, top: `${top}px` });
  update();
}

// The point under the pointer stays where it is. A factor of 0 shows the whole frame.
export function zoom(factor, pointer) {
  const before = view.zoom, box = $('stage').getBoundingClientRect();
  view.zoom = Math.max(1, Math.min(MOST_ZOOM, before * factor));
  if (pointer) {
    const x = (pointer.clientX - box.left) / box.width, y = (pointer.clientY - box.top) / box.height;
    Object.assign(view, { x: x + ((view.x - x) * before) / view.zoom, y: y + ((view.y - y) * before) / view.zoom });
  }
  layOut();
}

$('viewer').addEventListener('wheel', event => (event.preventDefault(), zoom(Math.exp(-event.deltaY / (event.ctrlKey ? 100 : 400)), event)), { passive: false });
$('viewer').oncontextmenu = event => event.preventDefault();
$('viewer').onpointermove = ({ buttons, movementX, movementY }) => {
  if (buttons < 2) return;
  Object.assign(view, { x: view.x - movementX / $('stage').clientWidth, y: view.y - movementY / $('stage').clientHeight });
  layOut();
};
$('overlay').setAttribute('viewBox', `-0.5 -0.5 ${about.width} ${about.height}`);
new ResizeObserver(layOut).observe($('viewer'));
onLoad(draw);
onChange(draw);
requestAnimationFrame(play);
