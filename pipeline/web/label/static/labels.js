// The labels of all pictures, one below the other. They follow what somebody draws, and undo also brings back names and joined classes.

import { Painting } from './painting.js';

export const NO_LABEL = 255;

export class Labels extends Painting {
  // `bytes` has the colours, the ids, the ids before anybody has drawn, and where somebody has drawn.
  constructor({ width, height, classes }, bytes) {
    const count = bytes.length / 6, [ids, found, drawn] = [3, 4, 5].map(n => bytes.slice(n * count, (n + 1) * count));
    super(width, count / width, classes, [{ ids, instances: new Int32Array(count) }]);
    Object.assign(this, { rgb: bytes.slice(0, 3 * count), found, drawn, picture: 0, pixels: width * height });
  }

  snapshot() {
    const { found, classes, rgb, height } = this;
    return { ...super.snapshot(), found, classes, rgb, height };
  }

  // Lines end at the border of the picture in which they began.
  set(at, id) {
    if (Math.floor(at / this.pixels) === this.picture) super.set(at, id, 0);
  }

  follow(ids) {
    this.frames = [{ ...this.frames[0], ids }];
    this.show();
  }

  // Adds a picture: its colours, and then its ids.
  append(bytes) {
    this.remember();
    const longer = (values, more = new Uint8Array(this.pixels)) => values.constructor.from([...values, ...more]);
    const ids = bytes.subarray(3 * this.pixels);
    this.rgb = longer(this.rgb, bytes.subarray(0, 3 * this.pixels));
    const [frame] = this.frames, instances = longer(this.instances);
    Object.assign(this, { found: longer(this.found, ids), ids: longer(this.ids, ids), drawn: longer(this.drawn), instances });
    this.frames = [{ ids: longer(frame.ids, ids), instances: instances.slice() }];
    this.height = this.ids.length / this.width;
  }

  add(one) {
    this.remember();
    this.classes = [...this.classes, one];
  }

  // Gives a class a name. If another class has this name, both become one. Returns the id of the class.
  rename(id, name) {
    const same = this.classes.find(c => c.id !== id && c.name.toLowerCase() === name.toLowerCase());
    this.remember();
    this.classes = same ? this.classes.filter(c => c.id !== id) : this.classes.map(c => (c.id === id ? { ...c, name, thing: undefined } : c)); // the server knows which names are things
    if (!same) return id;
    const joined = ids => ids.map(one => (one === id ? same.id : one));
    this.found = joined(this.found);
    this.ids = joined(this.ids);
    this.follow(joined(this.frames[0].ids));
    return same.id;
  }
}
