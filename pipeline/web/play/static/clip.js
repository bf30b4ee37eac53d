// Encodes frames as an MP4 file. MediaRecorder cannot do this: it goes by the clock, so the clips of slow machines would be slow.

const CODECS = ['avc1.42E028', 'vp09.00.40.08'];
const TICKS = 90_000; // in a second
const KEY_EVERY = 60;
const MOST_BYTES = 2 ** 31; // at least half an hour

export class Clip {
  static async begin(width, height) {
    if (!globalThis.VideoEncoder) throw new Error('Clips can only be recorded on https pages and on localhost, in a recent browser.');
    for (const codec of CODECS) {
      const settings = { codec, width, height, bitrate: 8e6, framerate: 30 };
      if ((await VideoEncoder.isConfigSupported(settings)).supported) return new Clip(settings);
    }
    throw new Error(`This browser cannot record a video of ${width}×${height} pixels.`);
  }

  constructor(settings) {
    Object.assign(this, { settings, samples: [], durations: [], bytes: 0, last: performance.now() });
    const output = (chunk, about) => {
      const data = new Uint8Array(chunk.byteLength);
      chunk.copyTo(data);
      this.samples.push({ data, isKey: chunk.type === 'key' });
      this.bytes += data.length;
      this.decoder ??= about?.decoderConfig;
    };
    this.encoder = new VideoEncoder({ output, error: error => (this.error = error) });
    this.encoder.configure(settings);
  }

  // `seconds`: how long the frame is shown; null = as long as it took.
  add(canvas, seconds) {
    if (this.error || this.bytes > MOST_BYTES) return;
    const count = this.durations.length, now = performance.now(), frame = new VideoFrame(canvas, { timestamp: Math.round((count * 1e6) / 30) });
    this.durations.push(Math.max(1, Math.round(TICKS * (seconds ?? (now - this.last) / 1000))));
    this.last = now;
    this.encoder.encode(frame, { keyFrame: count % KEY_EVERY === 0 });
    frame.close();
  }

  async finish() {
    if (this.error) throw new Error(`The browser could not record the clip: ${this.error.message}`);
    await this.encoder.flush();
    this.encoder.close();
    if (!this.samples.length) throw new Error('The clip has no frame yet: record for longer.');
    const type = box('ftyp', text('isom'), words(0), text('isomiso2mp41'));
    const data = [words(8 + this.bytes), text('mdat'), ...this.samples.map(one => one.data)];
    return new Blob([type, ...data, this.index(type.size + 8)], { type: 'video/mp4' });
  }

  // The boxes of ISO 14496-12 that say where the frames are, and when they are shown. `offset`: of the first frame in the file.
  index(offset) {
    const { samples, settings: { width, height } } = this, durations = this.durations.slice(0, samples.length);
    const length = durations.reduce((sum, one) => sum + one, 0), keys = samples.flatMap((one, n) => (one.isKey ? [n + 1] : []));
    const upright = words(0x10000, 0, 0, 0, 0x10000, 0, 0, 0, 0x40000000);
    const table = box('stbl',
      box('stsd', words(0, 1), this.format()),
      box('stts', words(0, samples.length), words(durations.flatMap(one => [1, one]))),
      box('stss', words(0, keys.length), words(keys)),
      box('stsc', words(0, 1, 1, samples.length, 1)),
      box('stsz', words(0, 0, samples.length), words(samples.map(one => one.data.length))),
      box('stco', words(0, 1, offset)));
    const media = box('mdia',
      box('mdhd', words(0, 0, 0, TICKS, length, 0x55c40000)),
      box('hdlr', words(0, 0), text('vide'), new Uint8Array(13)),
      box('minf', box('vmhd', words(1, 0, 0)), box('dinf', box('dref', words(0, 1), box('url ', words(1)))), table));
    return box('moov',
      box('mvhd', words(0, 0, 0, TICKS, length, 0x10000, 0x1000000, 0, 0), upright, words(0, 0, 0, 0, 0, 0, 2)),
      box('trak', box('tkhd', words(3, 0, 0, 1, 0, length, 0, 0, 0, 0), upright, words(width << 16, height << 16)), media));
  }

  // The codec, and how the encoder has converted the colours.
  format() {
    const { codec, width, height } = this.settings, { description, colorSpace } = this.decoder;
    const standard = colorSpace?.matrix === 'bt709' ? 1 : 6, fullRange = Number(Boolean(colorSpace?.fullRange));
    const picture = [words(0, 1, 0, 0, 0, 0, (width << 16) + height, 72 << 16, 72 << 16, 0), Uint8Array.of(0, 1), new Uint8Array(32), words(0x18ffff)];
    const colours = box('colr', text('nclx'), Uint8Array.of(0, 1, 0, 13, 0, standard, fullRange << 7));
    if (codec.startsWith('avc1')) return box('avc1', ...picture, box('avcC', description), colours);
    return box('vp09', ...picture, box('vpcC', words(1 << 24), Uint8Array.of(0, 40, 0x82 + fullRange, 1, 13, standard, 0, 0)), colours);
  }
}

const text = letters => new TextEncoder().encode(letters);

// Numbers of 32 bits, the highest byte first.
function words(...numbers) {
  const all = numbers.flat(), view = new DataView(new ArrayBuffer(4 * all.length));
  all.forEach((number, n) => view.setUint32(4 * n, number));
  return view;
}

function box(name, ...parts) {
  const content = new Blob(parts);
  return new Blob([words(8 + content.size), text(name), content]);
}
