// The page: the buttons, and the loop that makes one frame after another.

import { Camera } from './camera.js';
import { canny } from './canny.js';
import { drawWith, partNumber } from './drawing.js';
import { Film, save } from './film.js';
import { readMap, readMore, toFile, toImage } from './map-file.js';
import { Model } from './model.js';
import { $, say } from './page.js';
import { Painting } from './painting.js';

const LINES = [{ id: 255, name: 'line', colour: [255, 255, 255] }, { id: 0, name: 'no line', colour: [0, 0, 0] }];
const STILL = 'The map stands still while you draw. Play moves it on.';
const SETTLED = 45; // frames after which a video of a still map has no more changes

const attempt = action => async (...given) => {
  try {
    if ($('message').classList.contains('problem')) say('');
    await action(...given);
  } catch (error) {
    say(error.message, true);
  }
};

const model = await Model.open(say).catch(error => {
  say(error.message, true);
  throw error;
});
const { about, arrays } = model, { width, height } = about;
const paintable = 'label' in about.inputs || about.inputs.edge?.shape[2] === 1;
const classes = 'label' in about.inputs ? about.classes : LINES;
const extra = about.extra_maps?.[0];
const drawnMaps = (arrays.label ?? arrays.edge ?? arrays.pose ?? arrays.landmarks ?? arrays[extra.name]).map((ids, t) => ({ ids, instances: paintable && (arrays.instance?.[t] ?? new Int32Array(width * height)) }));
const painting = paintable && new Painting(width, height, classes, drawnMaps, arrays.label && arrays.edge, model.objects);
const film = new Film($('film'), width, height, about.people ? 'generated' : '');
const camera = new Camera();
const map = $('map').getContext('2d', { willReadFrequently: true });
[$('map').width, $('map').height] = [width, height];

const now = { time: 0, shown: null, speedShown: -Infinity, driving: drawnMaps.length > 1, video: 0, look: 0, still: 0, camera: false };
let wake = () => {};

function changed() {
  now.still = 0;
  wake();
}

async function waitForTheFasterModel() {
  say('First start of this model: in a minute or two, the video gets faster.');
  while ((await (await fetch('model.json')).json()).converting) await new Promise(resolve => setTimeout(resolve, 2000));
  say('The model is at full speed now.');
  setTimeout(() => $('message').textContent.includes('full speed') && say(''), 4000);
}

function setDriving(on) {
  now.driving = on;
  $('drive').textContent = on ? 'Pause' : 'Play';
  if (on && $('hint').textContent === STILL) $('hint').textContent = 'The example continues. What you have drawn stays where it is.';
  changed();
}

function showMap() {
  if (paintable) map.putImageData(toImage(painting.ids, width, height, classes), 0, 0);
  now.shown = now.time;
}

function mapsNow(time = now.time) {
  const t = time % drawnMaps.length, maps = Object.fromEntries(Object.entries(arrays).filter(([name]) => name !== 'looks').map(([name, all]) => [name, all[t]]));
  if (!paintable) return maps;
  if (!arrays.label) return { ...maps, edge: painting.ids };
  maps.label = painting.ids;
  if (arrays.instance) maps.instance = painting.instancesForModel();
  if (arrays.edge) maps.edge = painting.edges();
  return maps;
}

// One frame of the video, from the camera or from the map.
// Frames are requested one at a time: the model keeps the machine busy, so a second request would only wait.
async function next() {
  if (!now.camera) {
    const rgb = await model.frame(mapsNow(), now.video, now.look);
    if (now.shown !== now.time) showMap();
    if (arrays.landmarks) showPoints(arrays.landmarks[now.time % drawnMaps.length]);
    else if (!paintable) map.putImageData(asImage(arrays.edge?.[now.time % drawnMaps.length] ?? arrays.pose?.[now.time % drawnMaps.length] ?? levels(drawnMaps[now.time % drawnMaps.length].ids)), 0, 0);
    return rgb;
  }
  if (!about.server) {
    const edge = canny(camera.picture(width, height), ...about.canny);
    map.putImageData(toImage(edge, width, height, LINES), 0, 0);
    now.shown = null;
    return model.frame({ edge }, now.video);
  }
  const [rgb, drawing] = await model.picture(camera.picture(), now.video);
  map.putImageData(asImage(drawing), 0, 0);
  now.shown = null;
  return rgb;
}

// The landmarks of a portrait: x and y, from -1 to 1.
function showPoints(points) {
  map.fillStyle = 'black';
  map.fillRect(0, 0, width, height);
  map.fillStyle = 'white';
  for (let at = 0; at < points.length; at += 2) map.fillRect((points[at] + 1) * width / 2, (points[at + 1] + 1) * height / 2, width / 120, width / 120);
}

// The first channel of maps that nobody draws, or their first three, as a picture.
function asImage(maps) {
  const image = new ImageData(width, height), channels = maps.length / (width * height), coloured = channels === 3 || 'pose' in about.inputs;
  for (let at = 0; at < width * height; at++)
    for (let part = 0; part < 4; part++) image.data[4 * at + part] = part === 3 ? 255 : maps[at * channels + (coloured ? part : 0)];
  return image;
}

// Scales the values of an extra map, such as depth, to 0..255. ImageData clamps them, and takes NaN for 0.
function levels(values) {
  const { low, high, inverse, reverse } = extra;
  if (reverse) return values.map(value => 255 * (high - value) / (high - low));
  if (!inverse) return values.map(value => 255 * (value - low) / (high - low));
  return values.map(value => value > 0 ? 255 * (1 / value - 1 / high) / (1 / low - 1 / high) : 0);
}

async function run() {
  let problem = null;
  for (;;) {
    const started = performance.now();
    try {
      film.show(await next(), now.camera ? null : 1 / about.frames_per_second);
      if (now.camera || $('message').textContent === problem) say('');
    } catch (error) {
      say((problem = error.message), true);
      await new Promise(resolve => (now.camera ? setTimeout(resolve, 100) : (wake = resolve)));
    }
    const speed = film.framesPerSecond;
    if (speed && started - now.speedShown > 500) { // each new text makes the browser draw more of the page
      $('speed').textContent = `${speed < 10 ? speed.toFixed(1) : Math.round(speed)} frames per second`;
      now.speedShown = started;
    }
    now.still++;
    if (!now.driving && !now.camera && !film.clip && now.still > SETTLED) {
      film.pause();
      await new Promise(resolve => (wake = resolve));
    }
    const wait = now.driving || film.clip ? 1000 / about.frames_per_second - (performance.now() - started) : 0;
    if (wait > 0) await new Promise(resolve => setTimeout(resolve, wait));
    if (now.driving && !now.camera) advance();
  }
}

function advance() {
  now.time++;
  if (now.time % drawnMaps.length === 0) now.video++; // the street begins again, so the video does, too
  painting && painting.show(now.time);
}

// The whole example with what has been drawn, moved or erased.
function mapsOfExample() {
  const frames = drawnMaps.map((_, time) => {
    painting.show(time);
    return structuredClone(mapsNow(time));
  });
  painting.show(now.time);
  return frames;
}

async function renderFilm() {
  const frames = mapsOfExample(), [progress, video] = [$('progress'), $('rendered-video')];
  setDriving(false); // the film needs the processor
  Object.assign(progress, { max: frames.length, value: 0, hidden: false });
  $('render').disabled = true;
  try {
    const mp4 = await model.film(frames, now.look, done => (progress.value = done));
    URL.revokeObjectURL(video.src);
    video.src = URL.createObjectURL(mp4);
    Object.assign($('save-film'), { href: video.src, download: `${about.name}-film.mp4` });
    $('rendered').hidden = false;
    $('rendered').scrollIntoView({ behavior: 'smooth', block: 'nearest' });
  } finally {
    [progress.hidden, $('render').disabled] = [true, false];
  }
}

async function useCamera(file) {
  await camera.open(file);
  [now.camera, now.video] = [true, now.video + 1];
  $('camera').textContent = 'Stop the camera';
  wake();
}

function stopCamera() {
  camera.close();
  [now.camera, now.video] = [false, now.video + 1];
  $('camera').textContent = 'Use the camera';
  say('');
  changed();
}

if (paintable) {
  const started = () => {
    if (now.camera) stopCamera();
    if ($('message').classList.contains('problem')) say('');
    if (!now.driving) return;
    setDriving(false);
    $('hint').textContent = STILL;
  };
  const redraw = () => {
    $('undo').disabled = !painting.done.length;
    $('redo').disabled = !painting.undone.length;
    showMap();
    changed();
  };
  drawWith({ canvas: $('map'), ring: $('ring'), painting, size: $('size'), hint: $('hint'), toolbar: $('tools'), palette: $('classes'), started, changed: redraw });
  const step = action => () => {
    if (now.camera) stopCamera();
    painting[action]();
    redraw();
  };
  $('undo').onclick = step('undo');
  $('redo').onclick = step('redo');
  $('example').onclick = () => {
    painting.clear();
    now.video++;
    redraw();
  };
  document.onkeydown = event => {
    if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'z') {
      event.preventDefault();
      $(event.shiftKey ? 'redo' : 'undo').click();
    }
  };
  let savedStep;
  $('save-map').onclick = async () => {
    savedStep = painting.done.at(-1);
    save(await toFile($('map'), painting.instancesForModel(), painting.lines && painting.edges()), `${about.name}-map.png`);
  };
  onbeforeunload = event => {
    if ((painting.removed.size || painting.drawn.some(Boolean)) && painting.done.at(-1) !== savedStep) event.preventDefault();
  };
  $('map-file').onchange = attempt(async ({ target }) => {
    const [file] = target.files;
    target.value = '';
    const ids = await readMap(file, width, height, classes), more = await readMore(file, ids.length);
    if (now.camera) stopCamera();
    setDriving(false);
    painting.open(ids, more);
    say('');
    redraw();
  });
} else {
  for (const id of ['drawing', 'classes', 'example', 'save-map', 'open-map']) $(id).hidden = true;
  $('map').style.cursor = 'default';
}

const hasCamera = about.server ? about.camera : Boolean(about.canny);
if (!paintable && !hasCamera)
  $('hint').textContent = 'This page can only play the example. `vid2vid play` follows a camera or a video with models of faces, edges, and poses extracted by MediaPipe.';
$('camera').hidden = $('video').hidden = !hasCamera;
$('camera').onclick = attempt(() => (now.camera ? stopCamera() : useCamera()));
$('video-file').onchange = attempt(async ({ target }) => {
  const [file] = target.files;
  target.value = '';
  await useCamera(file);
});
$('drive').hidden = drawnMaps.length < 2;
$('drive').onclick = () => setDriving(!now.driving);
$('anew').onclick = () => {
  now.video++;
  changed();
};
$('record').onclick = attempt(async () => {
  const saving = film.clip ? film.saveClip(`${about.name}-generated`) : await film.record();
  $('record').textContent = film.clip ? 'Save the clip' : 'Record a clip';
  $('record').classList.toggle('on', Boolean(film.clip));
  changed();
  await saving;
});
$('render').hidden = !about.full_size;
$('render').title = `Makes the example with your changes from real pixels, at ${about.full_size?.join('×')}`;
$('render').onclick = attempt(renderFilm);
$('save-picture').onclick = () => film.savePicture(`${about.name}-generated`);
for (const look of (arrays.looks ?? []).keys()) $('look').append(new Option(look + 1, look));
$('looks').hidden = !arrays.looks;
$('look').onchange = ({ target }) => {
  [now.look, now.video] = [Number(target.value), now.video + 1];
  changed();
};

$('unnamed').hidden = !(about.own && classes.some(partNumber));
$('label').textContent = `vid2vid label ${about.name}`;
$('name').textContent = document.title = about.name;
$('seen').hidden = !about.still;
if (about.still) $('still').src = 'still.png';
const own = [paintable && 'drawings', hasCamera && 'camera images'].filter(Boolean).join(' and ');
$('privacy').textContent = own && `Your ${own} never leave this computer.`;
$('app').hidden = false;
say('');
if (about.converting) waitForTheFasterModel();
setDriving(now.driving);
run();
