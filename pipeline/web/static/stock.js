// The objects of the training that somebody can add, and how large they are at each place.

const [SMALLEST, LARGEST] = [0.6, 1.8]; // relative to the real size. Trainings see sizes from 0.6 to 2.
const LEAST_CORRELATION = 0.7;
const EVERY = 4; // Objects are measured in every n-th frame of the example.

// The smallest box around some pixels.
class Box {
  constructor() { Object.assign(this, { left: Infinity, top: Infinity, right: 0, bottom: 0 }); }

  get width() { return this.right - this.left; }
  get height() { return this.bottom - this.top; }
  get middle() { return [(this.left + this.right - 1) / 2, (this.top + this.bottom - 1) / 2]; }

  add(x, y) {
    [this.left, this.right] = [Math.min(this.left, x), Math.max(this.right, x + 1)];
    [this.top, this.bottom] = [Math.min(this.top, y), Math.max(this.bottom, y + 1)];
    return this;
  }

  // Returns the pixel that lies in this box where (x, y) lies in the other.
  pixelLike(x, y, other) {
    const inside = (at, start, end, from, to) => Math.floor(start + ((at - from + 0.5) / (to - from)) * (end - start));
    return [inside(x, this.left, this.right, other.left, other.right), inside(y, this.top, this.bottom, other.top, other.bottom)];
  }
}

// Returns the box of each object in a map, by its number. `counts` chooses pixels.
export function boxesOf(instances, width, counts = () => true) {
  const boxes = new Map();
  instances.forEach((object, at) => {
    if (object && counts(at)) boxes.set(object, (boxes.get(object) ?? new Box()).add(at % width, Math.floor(at / width)));
  });
  return boxes;
}

// `objects` has maps with one object in each frame. `frames` are those of the example, and `countable` the ids of the classes of objects.
export function stockOf({ label = [], instance, edge }, frames, width, countable) {
  const stock = label.map((ids, n) => {
    const [box] = boxesOf(instance[n], width).values(), inside = instance[n];
    return { id: ids.find((id, at) => inside[at] && countable.has(id)), box, ids, inside, lines: edge?.[n] };
  });
  for (const id of new Set(stock.map(one => one.id))) {
    const same = stock.filter(one => one.id === id);
    const seen = frames.filter((_, t) => t % EVERY === 0).flatMap(({ ids, instances }) => [...boxesOf(instances, width, at => ids[at] === id).values()]);
    const whole = seen.filter(box => box.left > 0 && box.right < width && box.bottom < frames[0].ids.length / width);
    const horizon = horizonOf([...whole, ...same.map(one => one.box)]);
    for (const one of same) one.horizon = horizon;
  }
  return stock;
}

// Nearer objects are taller. Returns the row of the horizon, or null if their height does not depend on their place.
function horizonOf(boxes) {
  const mean = of => boxes.reduce((sum, box) => sum + of(box), 0) / boxes.length;
  const bottom = mean(box => box.bottom), height = mean(box => box.height);
  const covariance = mean(box => (box.bottom - bottom) * (box.height - height)), variance = mean(box => (box.bottom - bottom) ** 2);
  const correlation = covariance / Math.sqrt(variance * mean(box => (box.height - height) ** 2));
  return boxes.length > 2 && correlation > LEAST_CORRELATION ? bottom - (height * variance) / covariance : null;
}

// Returns the box of an object of the stock that has its middle at this place.
export function boxAt({ box, horizon }, [x, y]) {
  const [, own] = box.middle, below = Math.max(own - horizon, box.height); // near the horizon, the true size would change too abruptly
  const nearer = horizon === null ? 1 : 1 + (y - own) / below;
  const scale = Math.max(SMALLEST, Math.min(LARGEST, nearer)), [width, height] = [box.width, box.height].map(side => Math.round(side * scale));
  const [left, top] = [Math.round(x - (width - 1) / 2), Math.round(y - (height - 1) / 2)];
  return Object.assign(new Box(), { left, top, right: left + width, bottom: top + height });
}
