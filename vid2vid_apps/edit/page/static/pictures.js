// Files of people: a logo, which is placed by its four corners, and frames that another program has edited.

import { $, about, asBase64, change, model, onChange, say, seek, svg, update } from './model.js';
import { scale } from './viewer.js';

const LARGEST = 2048; // the longer side of a logo, in pixels
const SAME_SHAPE = 0.06; // a dropped picture whose shape differs more from the frame's is a logo
let logo = null; // { canvas, corners }; the corners go clockwise from the top left
let isPlacing = false;
let written = null; // { t, path } of the frame for another program

async function decoded(file) {
  const image = Object.assign(new Image(), { src: URL.createObjectURL(file) });
  return image.decode().then(() => image, () => null);
}

// `placed` has the corners, the opacity and the region of a logo that is moved.
async function openLogo(file, placed = {}) {
  const image = await decoded(file);
  if (!image) return say(`${file.name} is not an image that the browser can read: save it as PNG, JPEG or SVG`);
  const longer = Math.max(image.width, image.height), factor = file.type.includes('svg') ? LARGEST / longer : Math.min(1, LARGEST / longer);
  const canvas = Object.assign(document.createElement('canvas'), { width: Math.ceil(image.width * factor), height: Math.ceil(image.height * factor) });
  canvas.getContext('2d').drawImage(image, 0, 0, canvas.width, canvas.height);
  const size = Math.min(about.width, about.height) / 3 / longer;
  const corners = placed.corners ?? [[-1, -1], [1, -1], [1, 1], [-1, 1]].map(([x, y]) => [(about.width + x * size * image.width) / 2, (about.height + y * size * image.height) / 2]);
  logo = { canvas, corners };
  isPlacing = true;
  $('opacity').value = placed.opacity ?? 1;
  Object.assign($('placed'), { src: image.src, width: 100, height: 100 });
  $('corners').replaceChildren(svg('polygon', {}), ...corners.map(() => svg('circle', {})));
  [...$('corners').children].forEach((handle, n) => makeDraggable(handle, n ? [corners[n - 1]] : corners));
  update({ tool: 'picture', direction: 0, movedRegion: placed.region ?? null });
}

export async function moveLogo(region) {
  const placed = await change('logo', { region });
  if (!placed) return;
  seek(placed.t);
  await openLogo(new Blob([Uint8Array.from(atob(placed.png), letter => letter.charCodeAt(0))], { type: 'image/png' }), { ...placed, region });
}

const turn = ([x0, y0], [x1, y1], [x2, y2]) => (x1 - x0) * (y2 - y1) - (y1 - y0) * (x2 - x1);
const isConvex = corners => corners.every((corner, n) => turn(corner, corners[(n + 1) % 4], corners[(n + 2) % 4]) > 0);

function makeDraggable(handle, points) {
  let before;
  handle.onpointerdown = event => (handle.setPointerCapture(event.pointerId), (before = event));
  handle.onpointermove = event => {
    if (!handle.hasPointerCapture(event.pointerId)) return;
    const moved = point => [point[0] + (event.clientX - before.clientX) / scale(), point[1] + (event.clientY - before.clientY) / scale()];
    if (!isConvex(logo.corners.map(point => (points.includes(point) ? moved(point) : point)))) return;
    points.forEach(point => Object.assign(point, moved(point)));
    before = event;
    showLogo();
  };
}

// The homography that takes a square of 100 pixels to four corners.
function matrixTo([[x0, y0], [x1, y1], [x2, y2], [x3, y3]]) {
  const dx = x0 - x1 + x2 - x3, dy = y0 - y1 + y2 - y3, area = (x1 - x2) * (y3 - y2) - (x3 - x2) * (y1 - y2);
  const g = (dx * (y3 - y2) - (x3 - x2) * dy) / area, h = ((x1 - x2) * dy - dx * (y1 - y2)) / area;
  const columns = [x1 - x0 + g * x1, y1 - y0 + g * y1, 0, g, x3 - x0 + h * x3, y3 - y0 + h * y3, 0, h].map(value => value / 100);
  return `matrix3d(${[...columns, 0, 0, 1, 0, x0, y0, 0, 1]})`;
}

function showLogo() {
  const isShown = isPlacing && model.tool === 'picture';
  $('reopen-picture').hidden = !logo || isPlacing;
  $('placed').hidden = $('place').hidden = $('cancel-picture').hidden = $('opacity-option').hidden = !isShown;
  $('corners').style.display = isShown ? '' : 'none';
  if (!isShown) return;
  $('placed').style.opacity = $('opacity').value;
  $('opacity-value').textContent = `${Math.round(100 * $('opacity').value)} %`;
  const [outline, ...handles] = $('corners').children;
  outline.setAttribute('points', logo.corners.join(' '));
  logo.corners.forEach(([cx, cy], n) => Object.entries({ cx, cy, r: 7 / scale() }).forEach(([name, value]) => handles[n].setAttribute(name, value)));
  $('placed').style.transform = matrixTo(logo.corners.map(corner => corner.map(value => (value + 0.5) * scale())));
}

export async function placeLogo() {
  if (!isPlacing || model.tool !== 'picture' || $('place').disabled) return;
  $('place').disabled = true;
  const png = await asBase64(await new Promise(resolve => logo.canvas.toBlob(resolve)));
  const values = { t: model.t, png, corners: logo.corners, opacity: $('opacity').valueAsNumber, replaces: model.movedRegion };
  if (await change('picture', values)) cancelLogo();
  $('place').disabled = false;
}

export function cancelLogo() {
  isPlacing = false;
  update({ movedRegion: null });
}

async function addKey(file) {
  const answer = await change('add_keyframe', { t: model.t, name: file.name, content: await asBase64(file) });
  if (answer) seek(answer.t);
}

// A dropped file is a keyframe if it has the shape of the frame, or if only the server can read it, such as TIFF.
async function dropped(file) {
  const image = await decoded(file);
  const hasShape = !image || Math.abs((image.width * about.height) / (image.height * about.width) - 1) < SAME_SHAPE;
  return model.tool === 'key' || (hasShape && model.tool !== 'picture') ? addKey(file) : openLogo(file);
}

function show() {
  showLogo();
  const path = written?.t === model.t ? written.path : '';
  $('key-path').hidden = $('copy-path').hidden = !path;
  if ($('key-path').value !== path) Object.assign($('key-path'), { value: path, scrollLeft: 1e4 });
  const hints = {
    picture: isPlacing
      ? 'Drag it, and drag its corners onto the surface. Then press Place it.'
      : 'Choose a logo or another image, or drop one here. It sticks to its surface. To move a placed one, choose it in the list.',
    key: path ? 'Edit this file in any program, and save it there. The other frames follow at once.' : 'Retouch, grade or restyle this frame in any program. You can also drop an edited frame here.',
  };
  if (model.tool in hints) $('hint').textContent = hints[model.tool];
}

for (const [kind, open] of [['picture', openLogo], ['key', addKey]]) {
  $(`choose-${kind}`).onclick = () => $(`${kind}-file`).click();
  $(`${kind}-file`).onchange = async ({ target }) => (target.files[0] && (await open(target.files[0])), (target.value = ''));
}
$('reopen-picture').onclick = () => ((isPlacing = true), update());
$('opacity').oninput = showLogo;
$('place').onclick = placeLogo;
$('cancel-picture').onclick = cancelLogo;
$('write-key').onclick = async () => {
  const t = model.t;
  written = { t, ...(await change('write_keyframe', { t })) };
  written.path ??= '';
  update();
};
$('copy-path').onclick = () => ($('key-path').select(), navigator.clipboard.writeText(written.path));
ondragover = event => (event.preventDefault(), $('viewer').classList.add('dropping'));
ondragleave = () => $('viewer').classList.remove('dropping');
ondrop = async event => {
  event.preventDefault();
  ondragleave();
  for (const file of [...event.dataTransfer.files]) await dropped(file);
};
onChange(show);
