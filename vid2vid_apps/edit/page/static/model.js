// What the page knows: the state of the server, and what is being looked at. Other modules listen to its changes.

export const $ = id => document.getElementById(id);
export const about = await (await fetch('about.json')).json();
export const last = about.numbers.length - 1;

export const model = {
  state: await (await fetch('state.json')).json(), // see state.py
  t: 0, // the frame at the playhead, counted from 0
  tool: 'select',
  selected: null, // the name of a layer
  showsOriginal: false,
  movedRegion: null, // the name of the paint whose corners are being dragged
  direction: 0, // 1 or -1 while it plays
  message: '', // about the last thing that was tried
  isOffline: false,
};

const BUSY_POLL = 100, IDLE_POLL = 500, MESSAGE_TIME = 7000; // in milliseconds
const listeners = [];
let pollNow = () => {}, messageTimer, unsaved = 0;

onbeforeunload = event => {
  if (unsaved) event.preventDefault();
};

export function onChange(listener) {
  listeners.push(listener);
  listener();
}

export function update(values = {}) {
  Object.assign(model, values);
  listeners.forEach(listener => listener());
}

export const selectedLayer = () => model.state.layers.find(layer => layer.name === model.selected);
export const selectedThing = () => (selectedLayer()?.kind === 'thing' ? selectedLayer() : undefined);
export const isIn = (ranges, t) => ranges.some(([first, end]) => first <= t && t <= end);
export const seek = t => update({ t: Math.max(0, Math.min(last, t)), direction: 0 });

export function say(message) {
  clearTimeout(messageTimer);
  messageTimer = setTimeout(() => update({ message: '' }), MESSAGE_TIME);
  update({ message });
}

// Returns the answer of the server, or null after showing why it has refused, or if its question is not confirmed.
export async function post(path, values = {}) {
  const body = JSON.stringify(values), isChange = path.startsWith('changes/');
  unsaved += isChange;
  try {
    // `keepalive` finishes the request if the tab is closed. Browsers only allow it for small ones.
    const response = await fetch(`${path}?edit=${about.id}`, { method: 'POST', body, keepalive: body.length < 30000 });
    pollNow();
    if (response.ok) return await response.json();
    const text = await response.text();
    if (response.status !== 409) say(text);
    else if (confirm(text)) return await post(path, { ...values, confirmed: text });
  } catch {
    say('this change has not been saved, because the server does not answer');
  } finally {
    unsaved -= isChange;
  }
  return null;
}

// Calls a method of `Changes` in changes.py. It returns when `model.state` shows the change.
export async function change(name, values) {
  const answer = await post(`changes/${name}`, values);
  if (answer) await fetchState();
  return answer;
}

export async function fetchState() {
  const state = await fetch(`state.json?playhead=${model.t}&edit=${about.id}`).then(response => response.json()).catch(() => null);
  const isOld = state && !model.isOffline && state.revision < model.state.revision; // a restarted server counts from 0
  if (!state) update({ isOffline: true });
  else if (!isOld && (model.isOffline || JSON.stringify(state) !== JSON.stringify(model.state))) update({ state, isOffline: false });
}

export async function poll() {
  for (;;) {
    await fetchState();
    const { activities, unfinished, run } = model.state;
    const isBusy = activities.length || unfinished.length || run?.state === 'running';
    await new Promise(resolve => setTimeout((pollNow = resolve), isBusy && !model.isOffline ? BUSY_POLL : IDLE_POLL));
  }
}

// Makes an element of HTML. Texts of users stay text.
export function element(tag, properties = {}, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children.filter(Boolean));
  return made;
}

export function svg(tag, attributes) {
  const made = document.createElementNS('http://www.w3.org/2000/svg', tag);
  Object.entries(attributes).forEach(([name, value]) => made.setAttribute(name, value));
  return made;
}

// Builds the children again only if `values` have changed, so that a field keeps the focus.
export function fill(parent, values, build) {
  const version = JSON.stringify(values);
  if (parent.dataset.version !== version) parent.replaceChildren(...build());
  parent.dataset.version = version;
}

export function asBase64(blob) {
  return new Promise(resolve => {
    const reader = Object.assign(new FileReader(), { onload: () => resolve(reader.result.split(',')[1]) });
    reader.readAsDataURL(blob);
  });
}
