// Tools and classes: what a person does on the map.

import { followPen, pixel } from './pen.js';

const TOOLS = {
  add: ['Add', 'Click the map to add one from the training. Drag it to its place.'],
  brush: ['Brush', 'Draw here: the video follows.'],
  fill: ['Fill', 'Click an area to give it the chosen class.'],
  move: ['Move', 'Drag a car, a person or another object to its new place, or out of the image.'],
  copy: ['Copy', 'Drag a car, a person or another object to put one more there.'],
};
const BACKGROUND = 'This is background, which cannot be moved. Drag a car, a person or another object.';
const NOT_WHOLE = 'Add has none: the video shows none large and in one piece. Use Copy instead.';

// Calls `started` when a stroke begins, and `changed` after each change of the painting. Returns what is chosen.
export function drawWith({ canvas, ring, painting, size, hint, toolbar, palette, started, changed }) {
  const chosen = { tool: 'brush', id: painting.classes[0].id };
  const radios = (parent, entries, key, describe) => {
    for (const [value, content] of entries) {
      const button = Object.assign(document.createElement('button'), { type: 'button' });
      button.append(...content);
      button.setAttribute('role', 'radio');
      button.onclick = () => choose(key, value);
      button.dataset.value = value;
      parent.append(button);
    }
    function choose(key, value) {
      chosen[key] = value;
      for (const button of parent.children) button.setAttribute('aria-checked', button.dataset.value === String(value));
      describe?.(value);
    }
    choose(key, entries[0][0]);
    return value => choose(key, value);
  };
  const tools = Object.keys(TOOLS).filter(tool => tool !== 'add' || painting.stock.length);
  const chooseTool = radios(toolbar, tools.map(tool => [tool, [TOOLS[tool][0]]]), 'tool', tool => (hint.textContent = TOOLS[tool][1]));
  let draws = 'add'; // what somebody has last chosen to draw with
  toolbar.addEventListener('click', ({ target }) => ['add', 'brush'].includes(target.dataset.value) && (draws = target.dataset.value));
  const fitTool = id => {
    const adds = painting.stock.some(one => one.id === id);
    if (painting.stock.length) Object.assign(toolbar.firstChild, { disabled: !adds, title: adds ? '' : 'Add has no object of the chosen class.' });
    if (chosen.tool !== 'fill') chooseTool(adds ? draws : 'brush');
    if (painting.countable.has(id) && !adds) hint.textContent = NOT_WHOLE;
  };
  const sorted = inOrder(painting), chooseClass = radios(palette, sorted.map(c => [c.id, [swatch(c.colour), c.name]]), 'id', fitTool);
  const visible = painting.stock[0] ?? sorted.find(c => c.foreground); // the best object, or a class that shows at once in the video
  chooseClass((visible ?? painting.classes[0]).id);

  const at = place => pixel(place, painting.width, painting.height);
  let stroke = null;
  const place = followPen({
    canvas, ring,
    brush: () => (chosen.tool === 'brush' ? size.valueAsNumber : 0),
    began(from) {
      const start = at(from), adds = chosen.tool === 'add' && !painting.isAdded(start); // what has been added is moved
      const lifts = !adds && ['add', 'move', 'copy'].includes(chosen.tool);
      const misses = lifts && !painting.objectPixels(start);
      hint.textContent = misses ? BACKGROUND : TOOLS[chosen.tool][1];
      if (misses) return false;
      started();
      painting.remember();
      stroke = { from };
      if (chosen.tool === 'brush') stroke.object = painting.objectAt(start, chosen.id);
      if (chosen.tool === 'fill') painting.fill(start, chosen.id);
      if (lifts) stroke.lifted = painting.lift(start, chosen.tool === 'copy');
      if (adds) {
        stroke.lifted = painting.lend(chosen.id);
        stroke.from = stroke.lifted.middle;
      }
      return true;
    },
    moved(from, to) {
      if (chosen.tool === 'brush') painting.line(from, to, size.valueAsNumber / 2, chosen.id, stroke.object);
      if (stroke.lifted) painting.put(stroke.lifted, Math.round(to[0] - stroke.from[0]), Math.round(to[1] - stroke.from[1]));
      changed();
    },
  });
  canvas.oncontextmenu = event => {
    event.preventDefault(); // the right button picks up a class
    const { tool } = chosen;
    chooseClass(painting.ids[at(place(event))]);
    if (tool === 'brush') chooseTool(tool);
  };
}

// Returns 0 for classes that have a name.
export function partNumber({ name }) {
  return Number(/^part (\d+)$/.exec(name)?.[1] ?? 0);
}

function swatch(colour) {
  const square = document.createElement('i');
  square.style.background = `rgb(${colour})`;
  return square;
}

// The classes that cover most of the example come first. Parts without a name come last, by their number.
export function inOrder({ classes, frames }) {
  const pixels = new Map();
  for (const id of frames[0].ids) pixels.set(id, (pixels.get(id) ?? 0) + 1);
  return [...classes].sort((one, other) => partNumber(one) - partNumber(other) || (pixels.get(other.id) ?? 0) - (pixels.get(one.id) ?? 0));
}
