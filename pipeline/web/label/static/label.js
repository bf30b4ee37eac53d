// The page of `vid2vid label`.

import { inOrder } from './drawing.js';
import { Labels, NO_LABEL } from './labels.js';
import { toImage } from './map-file.js';
import { $, say } from './page.js';
import { followPen, pixel } from './pen.js';

const CLICK = 2; // A pointer that moves by fewer pixels has clicked.
const SHORT_NAME = 8; // Longer names get a row of their own.
const FAINT = 150; // how opaque the classes are that are not chosen, of 255

async function ask(path, options) {
  const answer = await fetch(path, options).catch(() => null);
  if (answer?.ok) return answer;
  const problem = answer ? await answer.text() : 'The program has stopped. Keep this page open, start `vid2vid label` again, and save.';
  say(problem, true);
  throw new Error(problem);
}

// Sends everything that the page has: see server.py.
function send(path) {
  const line = JSON.stringify({ ...about, classes: labels.classes });
  return ask(path, { method: 'POST', body: new Blob([line, '\n', labels.rgb, labels.ids, labels.found, labels.drawn]) });
}

const bytesOf = async answer => new Uint8Array(await answer.arrayBuffer());
const loaded = await bytesOf(await ask('load', { cache: 'no-store' })), lineEnd = loaded.indexOf('\n'.charCodeAt());
const about = JSON.parse(new TextDecoder().decode(loaded.subarray(0, lineEnd))), { width, height } = about;
const noLabel = { id: NO_LABEL, name: 'no label', colour: [0, 0, 0] };
const labels = new Labels(about, loaded.subarray(lineEnd + 1));
const views = [];
const rows = new Map([...inOrder(labels), noLabel].map(c => [c.id, row(c)]));
let [chosen] = rows.keys(), asked = 0, following = null, isSaved = true;

function show() {
  while (views.length > labels.height / height) views.pop().canvas.parentElement.remove();
  while (views.length < labels.height / height) addPicture(views.length);
  const image = toImage(labels.ids, width, labels.height, [...labels.classes, noLabel]);
  labels.ids.forEach((id, at, ids) => {
    const right = (at + 1) % width ? ids[at + 1] : id, below = (at + width) % labels.pixels < width ? id : ids[at + width];
    if (id !== right || id !== below) image.data.fill(255, 4 * at, 4 * at + 4); // white borders, as parts have colours like the picture
    else if (id !== chosen) image.data[4 * at + 3] = FAINT;
  });
  views.forEach((view, n) => view.putImageData(image, 0, -n * height));
  $('undo').disabled = !labels.done.length;
  $('redo').disabled = !labels.undone.length;
}

function unsaved() {
  isSaved = false;
  say('Not saved yet.');
}

function changed() {
  unsaved();
  following = follow();
}

// Shows what the strokes mean for all pictures.
async function follow() {
  showClasses();
  show();
  const turn = ++asked;
  const ids = await bytesOf(await send('labels'));
  if (turn !== asked) return; // something has changed since then
  labels.follow(ids);
  show();
}

// Runs an action with the labels of the last stroke. Meanwhile, nothing can be changed.
const exclusively = (message, action) => async () => {
  $('app').inert = $('save').disabled = true;
  say(message);
  try {
    await (following = following?.catch(follow)); // the server may have been stopped
    await action();
  } finally {
    $('app').inert = $('save').disabled = false;
  }
};

function choose(id) {
  chosen = id;
  for (const row of rows.values()) {
    const is = row === rows.get(id);
    row.classList.toggle('chosen', is);
    if (is && innerWidth > 760) row.scrollIntoView({ block: 'nearest' }); // in narrow windows, the list is below the pictures
    row.firstChild.setAttribute('aria-checked', is);
  }
  show();
}

// Rows are changed in place: a click on a row that is replaced meanwhile would be lost.
function showClasses() {
  for (const [id, line] of rows) {
    const name = [...labels.classes, noLabel].find(c => c.id === id)?.name, [swatch, text] = line.children;
    line.hidden = name === undefined;
    line.classList.toggle('long', name?.length > SHORT_NAME);
    swatch.ariaLabel = `Draw with ${name}`;
    text.value = text.title = name ?? '';
  }
  choose(rows.get(chosen).hidden ? labels.classes[0].id : chosen);
}

function row({ id, colour }) {
  const line = document.createElement('li'), swatch = document.createElement('button'), text = document.createElement('input');
  swatch.style.background = `rgb(${colour})`;
  swatch.setAttribute('role', 'radio');
  swatch.onclick = swatch.onpointerdown = text.onfocus = () => id === chosen || choose(id); // a new name can move the row before a click ends
  Object.assign(text, { ariaLabel: 'Name', autocomplete: 'off', spellcheck: false, readOnly: id === NO_LABEL, oninput: unsaved });
  text.setAttribute('list', 'names');
  text.onkeydown = ({ key }) => {
    if (key === 'Enter') text.blur();
  };
  text.onchange = () => rename(id, text.value.trim());
  line.append(swatch, text);
  return line;
}

function rename(id, name) {
  if (!name || name.toLowerCase() === noLabel.name) return showClasses();
  const before = labels.classes.find(c => c.id === id).name, kept = labels.rename(id, name);
  if (chosen === id) chosen = kept;
  changed();
  if (kept !== id) say(`${before} and ${labels.classes.find(c => c.id === kept).name} are one class now. Undo separates them.`);
}

function editName(id) {
  choose(id);
  const text = rows.get(id).lastChild;
  text.focus();
  text.select();
}

function addPicture(n) {
  const paper = document.createElement('div'), picture = document.createElement('canvas'), canvas = document.createElement('canvas'), ring = document.createElement('i');
  paper.className = 'paper';
  const rgba = new Uint8ClampedArray(4 * labels.pixels).map((_, at) => (at % 4 === 3 ? 255 : labels.rgb[3 * n * labels.pixels + at - (at >> 2)]));
  Object.assign(picture, { width, height }).getContext('2d').putImageData(new ImageData(rgba, width), 0, 0);
  Object.assign(canvas, { width, height, className: 'labels', ariaLabel: `Image ${n + 1}: click a part, or draw` });
  Object.assign(ring, { className: 'ring', hidden: true });
  paper.append(picture, canvas, ring);
  $('more').before(paper);
  views.push(canvas.getContext('2d'));
  const inAll = ([x, y]) => [x, y + n * height];
  let from = null, draws = false;
  followPen({
    canvas, ring,
    brush: () => $('size').valueAsNumber,
    began(at) {
      document.activeElement.blur(); // a name that somebody has typed counts
      [from, draws, labels.picture] = [at, false, n];
      return true;
    },
    moved(last, at) {
      if (!draws && Math.hypot(at[0] - from[0], at[1] - from[1]) < CLICK) return;
      if (!draws) labels.remember();
      labels.line(inAll(draws ? last : from), inAll(at), $('size').valueAsNumber / 2, chosen, 0);
      draws = true;
      show();
    },
    ended(at) {
      if (draws) changed();
      else editName(labels.ids[n * width * height + pixel(at, width, height)]);
    },
  });
}

// Loads one frame at a time, so that the slider never gets far ahead.
function showFrame() {
  const address = `frames/${$('time').value}.png`;
  $('number').textContent = $('time').value;
  if ($('frame').complete && $('frame').getAttribute('src') !== address) $('frame').src = address;
}

async function addFrame() {
  labels.append(await bytesOf(await send(`frames/${$('time').value}`)));
  unsaved();
  show();
}

if (about.frames) {
  $('time').max = about.frames - 1;
  $('time').oninput = $('frame').onload = showFrame;
  $('add').onclick = exclusively('Predicting the labels of the frame…', addFrame);
  $('more').hidden = $('missing').hidden = false;
  showFrame();
}
for (const name of about.names) $('names').append(new Option(name));
$('new').onclick = () => {
  const free = about.free.find(one => !rows.has(one.id));
  if (!free) return say('There is no room for more classes.', true);
  let number = rows.size;
  while (labels.classes.some(c => c.name === `class ${number}`)) number++;
  rows.set(free.id, row(free));
  rows.get(NO_LABEL).before(rows.get(free.id));
  labels.add({ ...free, name: `class ${number}` });
  unsaved();
  showClasses();
  editName(free.id);
};
for (const action of ['undo', 'redo'])
  $(action).onclick = () => {
    labels[action]();
    changed();
  };
document.onkeydown = event => {
  if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'z' && event.target.tagName !== 'INPUT') {
    event.preventDefault();
    $(event.shiftKey ? 'redo' : 'undo').click();
  }
};
$('strength').oninput = () => $('pictures').style.setProperty('--strength', $('strength').value);
$('save').onclick = exclusively('Saving…', async () => {
  const { version, message } = await (await send('save')).json();
  [about.version, isSaved] = [version, true];
  labels.done = labels.done.filter(step => step.height === labels.height); // saving deletes no picture
  show();
  say(message);
});
onbeforeunload = event => {
  if (!isSaved) event.preventDefault();
};

$('name').textContent = document.title = `Labels of ${about.name}`;
$('run').textContent = `vid2vid run ${about.name}`;
$('after').textContent = about.after;
$('classes').append(...rows.values());
$('app').hidden = $('save').hidden = false;
say(about.version ? 'These are your saved labels.' : 'These labels are predicted.');
showClasses();
