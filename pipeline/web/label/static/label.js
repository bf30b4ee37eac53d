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
  const problem = answer ? await answer.text() : 'The program has stopped. Start `vid2vid label` again: what you save is kept.';
  say(problem, true);
  throw new Error(problem);
}

const about = await (await ask('about.json')).json(), { width, height } = about;
const noLabel = { id: NO_LABEL, name: 'no label', colour: [0, 0, 0] };
const labels = new Labels(width, height, about.classes, new Uint8Array(await (await ask('labels')).arrayBuffer()));
const views = [];
const order = inOrder(labels).map(c => c.id);
let chosen = order[0], asked = 0, following = null, isSaved = true;

function show() {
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

function changed() {
  isSaved = false;
  following = follow();
}

// Shows what the strokes mean for all pictures.
async function follow() {
  showClasses();
  show();
  const turn = ++asked;
  const answer = await ask('labels', { method: 'POST', body: new Blob([labels.found, labels.ids, labels.drawn]) });
  const ids = new Uint8Array(await answer.arrayBuffer());
  if (turn !== asked) return; // something has changed since then
  labels.follow(ids);
  show();
}

function choose(id) {
  chosen = id;
  for (const row of $('classes').children) {
    const is = Number(row.dataset.id) === id;
    row.classList.toggle('chosen', is);
    if (is && innerWidth > 760) row.scrollIntoView({ block: 'nearest' }); // in narrow windows, the list is below the pictures
    row.firstChild.setAttribute('aria-checked', is);
  }
  show();
}

function showClasses() {
  const rows = [...order.filter(id => labels.classes.some(c => c.id === id)).map(id => labels.classes.find(c => c.id === id)), noLabel];
  $('classes').replaceChildren(...rows.map(row));
  choose(rows.some(c => c.id === chosen) ? chosen : rows[0].id);
}

function row({ id, name, colour }) {
  const line = document.createElement('li'), swatch = document.createElement('button'), text = document.createElement('input');
  line.dataset.id = id;
  line.classList.toggle('long', name.length > SHORT_NAME);
  swatch.style.background = `rgb(${colour})`;
  swatch.setAttribute('role', 'radio');
  swatch.ariaLabel = `Draw with ${name}`;
  swatch.onclick = () => choose(id);
  Object.assign(text, { value: name, title: name, ariaLabel: 'Name', autocomplete: 'off', spellcheck: false, readOnly: id === NO_LABEL });
  text.setAttribute('list', 'names');
  text.onfocus = () => id === chosen || choose(id);
  text.onkeydown = ({ key }) => {
    if (key === 'Enter') text.blur();
  };
  text.onchange = () => rename(id, text.value.trim());
  line.append(swatch, text);
  return line;
}

function rename(id, name) {
  if (!name || name.toLowerCase() === noLabel.name) return showClasses();
  const before = labels.classes.find(c => c.id === id).name;
  chosen = labels.rename(id, name);
  say(chosen === id ? '' : `${before} and ${labels.classes.find(c => c.id === chosen).name} are one class now. Undo separates them.`);
  changed();
}

function editName(id) {
  choose(id);
  const text = $('classes').querySelector(`[data-id="${id}"] input`);
  text.focus();
  text.select();
}

function addPicture(n) {
  const paper = document.createElement('div'), picture = new Image(), canvas = document.createElement('canvas'), ring = document.createElement('i');
  paper.className = 'paper';
  Object.assign(picture, { src: `pictures/${n}.png`, alt: '' });
  Object.assign(canvas, { width, height, ariaLabel: `Image ${n + 1}: click a part, or draw` });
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
  $('app').inert = true;
  say('Predicting the labels of the frame…');
  try {
    await following;
    const answer = await ask(`frames/${$('time').value}.png`, { method: 'POST', body: labels.ids });
    labels.append(new Uint8Array(await answer.arrayBuffer()));
  } finally {
    $('app').inert = false;
  }
  addPicture(views.length);
  isSaved = false;
  say('');
  show();
}

if (about.frames) {
  $('time').max = about.frames - 1;
  $('time').oninput = $('frame').onload = showFrame;
  $('add').onclick = addFrame;
  $('more').hidden = $('missing').hidden = false;
  showFrame();
}
for (let n = 0; n < labels.height / height; n++) addPicture(n);
for (const name of about.names) $('names').append(new Option(name));
$('new').onclick = () => {
  const id = about.free.find(one => !labels.classes.some(c => c.id === one.id) && !order.includes(one.id));
  if (!id) return say('There is no room for more classes.', true);
  order.push(id.id);
  labels.add({ ...id, name: `class ${order.length}` });
  showClasses();
  editName(id.id);
};
for (const action of ['undo', 'redo'])
  $(action).onclick = () => {
    labels[action]();
    say('');
    changed();
  };
document.onkeydown = event => {
  if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'z' && event.target.tagName !== 'INPUT') {
    event.preventDefault();
    $(event.shiftKey ? 'redo' : 'undo').click();
  }
};
$('strength').oninput = () => $('pictures').style.setProperty('--strength', $('strength').value);
$('save').onclick = async () => {
  await following;
  const classes = labels.classes.map(({ id, name, colour }) => ({ id, name, colour }));
  const answer = await ask('save', { method: 'POST', body: JSON.stringify({ classes, ids: [...labels.ids] }) });
  isSaved = true;
  say(await answer.text());
};
onbeforeunload = event => {
  if (!isSaved) event.preventDefault();
};

$('name').textContent = document.title = `Labels of ${about.name}`;
$('run').textContent = about.run;
$('after').textContent = about.after;
$('app').hidden = false;
say('');
showClasses();
