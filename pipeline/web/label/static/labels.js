// The labels of all pictures, one below the other. They follow what somebody draws, and undo also brings back names and joined classes.

import { Painting } from './painting.js';

export const NO_LABEL = 255;

export class Labels extends Painting {
  // `found`: the ids before anybody has drawn.
  constructor(width, height, classes, found) {
    super(width, found.length / width, classes, [{ ids: found, instances: new Int32Array(found.length) }]);
    Object.assign(this, { found, picture: 0, pixels: width * height });
  }

  snapshot() {
    const { found, classes } = this;
    return { ...super.snapshot(), found, classes };
  }

  // Lines end at the border of the picture in which they began.
  set(at, id) {
    if (Math.floor(at / this.pixels) === this.picture) super.set(at, id, 0);
  }

  follow(ids) {
    this.frames = [{ ...this.frames[0], ids }];
    this.show();
  }

  // Adds a picture with these ids. The steps before cannot be undone any more.
  append(ids) {
    const longer = (values, more) => {
      const all = new values.constructor(values.length + this.pixels);
      all.set(values);
      all.set(more ?? [], values.length);
      return all;
    };
    const [frame] = this.frames, instances = longer(this.instances);
    Object.assign(this, { found: longer(this.found, ids), ids: longer(this.ids, ids), drawn: longer(this.drawn), instances, done: [], undone: [] });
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
    this.classes = same ? this.classes.filter(c => c.id !== id) : this.classes.map(c => (c.id === id ? { ...c, name } : c));
    if (!same) return id;
    const joined = ids => ids.map(one => (one === id ? same.id : one));
    this.found = joined(this.found);
    this.ids = joined(this.ids);
    this.follow(joined(this.frames[0].ids));
    return same.id;
  }
}
