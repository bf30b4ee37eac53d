// Fetches the pictures of frames, and keeps those that were used last.

import { last, model } from './model.js';

const MOST_BYTES = 400e6, MOST_REQUESTS = 3, AHEAD = 12;
const cache = new Map(); // address -> { bitmap, wanted: the stamp that it was fetched for, outlines }
const loading = new Set();
let whenLoaded = () => {};

const address = (t, original) => (original ? `footage/${t}.jpg` : `frames/${t}.jpg`);
const stampOf = (t, original) => (original ? 0 : model.state.stamps[t]);

export const onLoad = listener => (whenLoaded = listener);
export const cached = (t, original = false) => cache.get(address(t, original));
export const isCurrent = (t, original = false) => cached(t, original)?.wanted === stampOf(t, original);

// Asks for the frame at the playhead first, and then for those that may be next.
export function fetchWanted() {
  const { t, direction, showsOriginal } = model;
  const steps = direction ? Array.from({ length: AHEAD }, (_, n) => n * direction) : [0, 1, -1];
  for (const step of steps) {
    const next = (t + step + last + 1) % (last + 1);
    if (direction || next === t + step) load(next, showsOriginal);
  }
  if (!direction) load(t, !showsOriginal);
}

async function load(t, original) {
  const path = address(t, original), wanted = stampOf(t, original);
  if (isCurrent(t, original) || loading.has(path) || loading.size >= MOST_REQUESTS || model.isOffline) return;
  loading.add(path);
  try {
    const response = await fetch(path);
    const bitmap = await createImageBitmap(await response.blob());
    keep(path, { bitmap, wanted, outlines: JSON.parse(response.headers.get('X-Outlines') ?? '{}') });
  } catch {
    await new Promise(resolve => setTimeout(resolve, 1000)); // the state says what is wrong
  }
  loading.delete(path);
  whenLoaded();
}

function keep(path, frame) {
  cache.get(path)?.bitmap.close();
  cache.delete(path);
  cache.set(path, frame);
  for (const [oldest, { bitmap }] of cache) {
    if (cache.size * 4 * bitmap.width * bitmap.height <= MOST_BYTES) break;
    bitmap.close();
    cache.delete(oldest);
  }
}
