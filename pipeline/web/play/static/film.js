// Shows the generated video, records it and saves pictures.

import { Clip } from './clip.js';

const [SHOWN, SAVED] = [512, 1024]; // largest widths. Without a GPU, enlarging every frame to SAVED slows the video down.

export class Film {
  // `note` is written into the pictures themselves, so that saved ones have it, too.
  constructor(canvas, width, height, note) {
    Object.assign(this, { canvas, note, small: new OffscreenCanvas(width, height), large: document.createElement('canvas'), clip: null });
    for (const [one, widest] of [[canvas, SHOWN], [this.large, SAVED]]) {
      const scale = Math.max(1, Math.floor(widest / width));
      [one.width, one.height] = [width * scale, height * scale];
    }
    this.image = new ImageData(width, height);
    this.image.data.fill(255);
    this.times = [];
  }

  // `seconds`: how long a clip shows the frame; null = as long as the page does.
  show(rgb, seconds) {
    for (let from = 0, to = 0; from < rgb.length; from += 3, to += 4) {
      this.image.data[to] = rgb[from];
      this.image.data[to + 1] = rgb[from + 1];
      this.image.data[to + 2] = rgb[from + 2];
    }
    this.small.getContext('2d').putImageData(this.image, 0, 0);
    if (this.clip) {
      this.drawOn(this.large);
      this.clip.add(this.large, seconds);
    }
    setTimeout(() => this.drawOn(this.canvas)); // while the model makes the next frame
    this.times.push(performance.now());
    if (this.times.length > 12) this.times.shift();
  }

  drawOn(canvas) {
    const context = canvas.getContext('2d', { alpha: false });
    context.imageSmoothingQuality = 'high';
    context.drawImage(this.small, 0, 0, canvas.width, canvas.height);
    if (this.note) {
      const size = Math.round(canvas.height / 22);
      context.font = `600 ${size}px system-ui, sans-serif`;
      context.fillStyle = '#0009';
      context.fillRect(0, canvas.height - 1.7 * size, context.measureText(this.note).width + 1.4 * size, 1.7 * size);
      context.fillStyle = '#fff';
      context.fillText(this.note, 0.7 * size, canvas.height - 0.55 * size);
    }
  }

  pause() { this.times = []; }

  get framesPerSecond() {
    const count = this.times.length - 1;
    return count > 2 ? (1000 * count) / (this.times[count] - this.times[0]) : null;
  }

  async record() { this.clip = await Clip.begin(this.large.width, this.large.height); }

  async saveClip(name) {
    const { clip } = this;
    this.clip = null;
    save(await clip.finish(), `${name}.mp4`);
  }

  savePicture(name) {
    this.drawOn(this.large);
    this.large.toBlob(blob => save(blob, `${name}.png`));
  }
}

export function save(blob, name) {
  const link = Object.assign(document.createElement('a'), { href: URL.createObjectURL(blob), download: name });
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
