// The map that people draw on: a class id for each pixel, and the number of the object that it belongs to.

import { boxAt, boxesOf, stockOf } from './stock.js';
import { textureOf } from './textures.js';

const FIRST_NEW_OBJECT = 20000; // higher than the ids in examples
const UNDO_STEPS = 60;
const BACKGROUND = 0.1; // Areas that cover more of the map, such as the sky, cannot be moved.
const [DRAWN, MOVED, MOVED_LINE] = [1, 2, 3]; // where the example is covered. MOVED_LINE: by an edge that has moved with its object

function commonest(values) {
  const counts = new Map();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return [...counts].sort((one, other) => other[1] - one[1])[0]?.[0];
}

export class Painting {
  // `frames` has the ids (and instances) of the example, one array for each frame, and `lines` its edges if the model needs them.
  // `objects` has maps with one object in each frame, which can be added.
  constructor(width, height, classes, frames, lines, objects = {}) {
    Object.assign(this, { width, height, classes, frames, lines });
    this.ids = frames[0].ids.slice();
    this.countable = new Set(classes.filter(c => c.thing).map(c => c.id));
    this.owners = this.findOwners();
    this.frames = this.example = frames.map(frame => this.withParts(frame));
    this.instances = this.frames[0].instances.slice();
    this.drawn = new Uint8Array(width * height); // not 0: a person has drawn or moved it, so the example does not change it
    this.removed = new Set(); // objects of the example that somebody has moved or dragged out of the picture
    this.time = 0;
    this.undone = [];
    this.done = [];
    this.nextObject = FIRST_NEW_OBJECT;
    this.parts = this.findParts();
    this.stock = stockOf(objects, frames, width, this.countable);
    this.textures = new Map(); // by class
    this.fromStock = new Map(); // number -> original and middle of each object that somebody has added, and has not drawn on
  }

  // Classes that belong to objects, such as the windows of a house: they keep the number of the object that they are drawn on.
  findParts() {
    const inside = new Map();
    for (const { ids, instances } of this.frames)
      ids.forEach((id, at) => {
        const [part, all] = inside.get(id) ?? [0, 0];
        inside.set(id, [part + (instances[at] > 0), all + 1]);
      });
    return new Set([...inside].filter(([id, [part, all]]) => !this.countable.has(id) && part > all / 2).map(([id]) => id));
  }

  // Some instance maps leave out parts of objects, such as wheels. Returns the class that each of these parts borders most.
  findOwners() {
    const numbered = this.findParts(), owners = new Map();
    for (const part of this.classes.filter(c => c.foreground && !c.thing && !numbered.has(c.id))) {
      const beside = [];
      for (const { ids } of this.frames)
        for (let at = ids.indexOf(part.id); at >= 0; at = ids.indexOf(part.id, at + 1))
          beside.push(...[1, -1, this.width, -this.width].map(step => ids[at + step]).filter(id => this.countable.has(id)));
      if (beside.length) owners.set(part.id, commonest(beside));
    }
    return owners;
  }

  ownerOf(id) { return this.owners.get(id) ?? id; }

  // Gives each object and its parts one number, so that they move together.
  withParts(frame) {
    const { ids } = frame, instances = frame.instances.slice(), seen = new Uint8Array(ids.length);
    ids.forEach((id, start) => {
      if (seen[start] || !this.owners.has(id)) return;
      const pixels = [];
      this.area(start, at => this.ownerOf(ids[at]) === this.ownerOf(id)).forEach((inside, at) => inside && pixels.push(at));
      const object = commonest(pixels.map(at => instances[at]).filter(Boolean)) ?? 0;
      for (const at of pixels) [instances[at], seen[at]] = [object, 1];
    });
    return { ...frame, instances };
  }

  // Returns the instances as the model knows them: without the numbers that `withParts` has given to parts.
  instancesForModel() { return this.instances.map((object, at) => (this.owners.has(this.ids[at]) ? 0 : object)); }

  // Shows frame `time` of the example wherever nobody has drawn.
  show(time = this.time) {
    this.time = time;
    let { ids, instances } = this.frames[time % this.frames.length];
    if (this.removed.size) {
      [ids, instances] = [ids.slice(), instances.slice()];
      this.close({ ids, instances }, instances.map(object => this.removed.has(object)));
    }
    for (let at = 0; at < this.ids.length; at++)
      if (!this.drawn[at]) [this.ids[at], this.instances[at]] = [ids[at], instances[at]];
  }

  snapshot() {
    const { ids, instances, drawn, removed, fromStock, frames } = this;
    return { ids: ids.slice(), instances: instances.slice(), drawn: drawn.slice(), removed: new Set(removed), fromStock: new Map(fromStock), frames };
  }

  remember() {
    this.done.push(this.snapshot());
    if (this.done.length > UNDO_STEPS) this.done.shift();
    this.undone = [];
  }

  undo() { this.restore(this.done, this.undone); }
  redo() { this.restore(this.undone, this.done); }

  restore(from, to) {
    if (!from.length) return;
    to.push(this.snapshot());
    Object.assign(this, from.pop());
    this.show(); // the example may have gone on
  }

  clear() {
    this.remember();
    this.begin(this.example);
  }

  begin(frames) {
    Object.assign(this, { frames, drawn: new Uint8Array(this.ids.length), removed: new Set(), fromStock: new Map() });
    this.show();
  }

  // Shows a saved map.
  open(ids, { instances, lines }) {
    this.remember();
    this.begin([this.withParts({ ids, instances: instances ?? this.numbered(ids), lines })]);
    this.nextObject = this.instances.reduce((most, one) => Math.max(most, one + 1), this.nextObject);
  }

  // Makes each connected area of a countable class an object.
  numbered(ids) {
    const instances = new Int32Array(ids.length);
    for (let at = 0; at < ids.length; at++)
      if (this.countable.has(ids[at]) && !instances[at]) {
        const object = this.nextObject++;
        this.area(at, next => ids[next] === ids[at]).forEach((inside, one) => inside && (instances[one] = object));
      }
    return instances;
  }

  // The number of the object that a new stroke or area belongs to. It goes on with an object of the same class under its start.
  objectAt(at, id) {
    if (!this.countable.has(id)) return 0;
    return this.ids[at] === id && this.instances[at] ? this.instances[at] : this.nextObject++;
  }

  set(at, id, object) {
    this.ids[at] = id;
    if (!this.parts.has(id)) this.instances[at] = object;
    this.drawn[at] = DRAWN;
    this.fromStock.delete(object);
  }

  // Draws a line with round ends.
  line([x0, y0], [x1, y1], radius, id, object) {
    const length = (x1 - x0) ** 2 + (y1 - y0) ** 2;
    const [left, right] = [Math.min(x0, x1) - radius, Math.max(x0, x1) + radius];
    const [top, bottom] = [Math.min(y0, y1) - radius, Math.max(y0, y1) + radius];
    for (let y = Math.max(0, Math.floor(top)); y <= Math.min(this.height - 1, bottom); y++)
      for (let x = Math.max(0, Math.floor(left)); x <= Math.min(this.width - 1, right); x++) {
        const along = length && Math.max(0, Math.min(1, ((x - x0) * (x1 - x0) + (y - y0) * (y1 - y0)) / length));
        if ((x - x0 - along * (x1 - x0)) ** 2 + (y - y0 - along * (y1 - y0)) ** 2 <= radius ** 2) this.set(y * this.width + x, id, object);
      }
  }

  // Returns the connected pixels around `start` for which `belongs` is true.
  area(start, belongs) {
    const found = new Uint8Array(this.ids.length), todo = [start], { width } = this;
    found[start] = 1;
    while (todo.length) {
      const at = todo.pop(), x = at % width;
      for (const next of [x > 0 ? at - 1 : -1, x < width - 1 ? at + 1 : -1, at - width, at + width])
        if (next >= 0 && next < found.length && !found[next] && belongs(next)) {
          found[next] = 1;
          todo.push(next);
        }
    }
    return found;
  }

  fill(start, id) {
    const [old, instance, object] = [this.ids[start], this.instances[start], this.objectAt(start, id)];
    this.area(start, at => this.ids[at] === old && this.instances[at] === instance).forEach((inside, at) => inside && this.set(at, id, object));
  }

  // Returns the pixels of the object at `start`, or of the area if it is no object. Returns null for the background.
  objectPixels(start) {
    const object = this.instances[start], id = this.ownerOf(this.ids[start]);
    const joined = this.area(start, at => (object ? this.instances[at] === object || (!this.instances[at] && this.owners.get(this.ids[at]) === id) : this.ownerOf(this.ids[at]) === id));
    const inside = object ? this.instances.map((one, at) => one === object || joined[at]) : joined; // drawn parts, such as wheels, have no number
    return object || inside.reduce((sum, one) => sum + one, 0) < BACKGROUND * inside.length ? inside : null;
  }

  // Takes the object at `start` out of the map, to be put elsewhere.
  lift(start, copy) {
    const object = this.instances[start], inside = this.objectPixels(start), pixels = this.cutOut(inside, this.ids, this.lines && this.edges());
    if (!copy) {
      const gap = inside.map((there, at) => there && !object && !this.drawn[at]);
      if (object) this.removed.add(object);
      inside.forEach((there, at) => there && (this.drawn[at] = 0)); // what is below a drawing comes back
      this.show();
      this.close(this, gap);
      gap.forEach((there, at) => there && (this.drawn[at] = DRAWN));
    }
    return { pixels, ...(!copy && this.fromStock.get(object)), object: copy && object ? this.nextObject++ : object, below: this.snapshot() };
  }

  cutOut(inside, ids, lines) {
    const pixels = [];
    inside.forEach((there, at) => {
      if (there) pixels.push({ x: at % this.width, y: Math.floor(at / this.width), id: ids[at], covered: lines?.[at] ? MOVED_LINE : MOVED });
    });
    return pixels;
  }

  // Returns another object of class `id` each time, to be put somewhere.
  lend(id) {
    const object = this.nextObject++, known = this.like(object, id);
    return { known, middle: known.box.middle, object, below: this.snapshot() };
  }

  // Returns the pixels of an object of the stock, stretched to this box. Added objects that stand lower are nearer, and hide it.
  stretched({ box: own, ids, inside, lines, horizon }, box) {
    const pixels = [], added = boxesOf(this.instances, this.width, at => horizon !== null && this.isAdded(at));
    const isHidden = (x, y) => added.get(this.instances[y * this.width + x])?.bottom > box.bottom;
    for (let y = box.top; y < box.bottom; y++)
      for (let x = box.left; x < box.right; x++) {
        const [column, row] = own.pixelLike(x, y, box), at = row * this.width + column;
        if (inside[at] && !isHidden(x, y)) pixels.push({ x, y, id: ids[at], covered: lines?.[at] ? MOVED_LINE : MOVED });
      }
    return pixels;
  }

  isAdded(at) { return this.instances[at] >= FIRST_NEW_OBJECT; }

  like(object, id) {
    const known = this.stock.filter(one => one.id === id);
    return known[Math.abs(object - FIRST_NEW_OBJECT) % known.length]; // the first one is the best
  }

  // Fills a gap in a map: what is left and right of it grows into it.
  close({ ids, instances }, gap) {
    for (let start = 0; start < gap.length; start += this.width)
      for (let x = 0; x < this.width; x++) {
        if (!gap[start + x]) continue;
        let left = x, right = x;
        while (left >= 0 && gap[start + left]) left--;
        while (right < this.width && gap[start + right]) right++;
        if (left < 0 && right >= this.width) continue;
        const near = start + (left < 0 || (right < this.width && right - x < x - left) ? right : left);
        [ids[start + x], instances[start + x]] = [ids[near], instances[near]];
      }
  }

  // Puts a lifted object down, `right` and `down` from where it was. One of the stock gets the size that suits its place.
  put({ pixels, known, middle, object, below }, right, down) {
    Object.assign(this, { ids: below.ids.slice(), instances: below.instances.slice(), drawn: below.drawn.slice() });
    if (known) {
      middle = [middle[0] + right, middle[1] + down];
      this.fromStock.set(object, { known, middle });
      [pixels, right, down] = [this.stretched(known, boxAt(known, middle)), 0, 0];
    }
    for (const { x, y, id, covered } of pixels)
      if (x + right >= 0 && x + right < this.width && y + down >= 0 && y + down < this.height) {
        const at = (y + down) * this.width + x + right;
        [this.ids[at], this.instances[at], this.drawn[at]] = [id, object, covered];
      }
  }

  // Returns a function that gives the line at a pixel that somebody has drawn. An object has those of a known one, stretched to its size.
  details() {
    const boxes = boxesOf(this.instances, this.width);
    const isDrawn = at => this.drawn[at] === DRAWN || (this.frames !== this.example && !this.frames[0].lines); // or from a file without edges
    const known = at => isDrawn(at) && this.instances[at] && this.like(this.instances[at], this.ids[at]);
    return at => {
      const one = known(at);
      if (!one) return isDrawn(at) && !this.instances[at] ? this.texture(this.ids[at])(at % this.width, Math.floor(at / this.width)) : 0;
      const [x, y] = one.box.pixelLike(at % this.width, Math.floor(at / this.width), boxes.get(this.instances[at]));
      return one.lines[y * this.width + x];
    };
  }

  texture(id) {
    if (!this.textures.has(id)) this.textures.set(id, textureOf(id, this.example, this.lines, this.width));
    return this.textures.get(id);
  }

  // Edges for models that need them beside labels: those of the example, and those of objects that somebody has moved. What is drawn has
  // borders and details.
  edges() {
    const lines = this.frames === this.example ? this.lines[this.time % this.lines.length] : this.frames[0].lines;
    const { instances } = this.frames[this.time % this.frames.length];
    const inside = this.details();
    const changed = at => !lines || this.drawn[at] || this.removed.has(instances[at]);
    return this.ids.map((id, at) => {
      if (this.drawn[at] > DRAWN) return this.drawn[at] === MOVED_LINE ? 255 : 0;
      const right = (at + 1) % this.width ? at + 1 : at, below = at + this.width < this.ids.length ? at + this.width : at;
      if (!changed(at) && !changed(right) && !changed(below)) return lines[at];
      return id !== this.ids[right] || id !== this.ids[below] ? 255 : inside(at);
    });
  }
}
