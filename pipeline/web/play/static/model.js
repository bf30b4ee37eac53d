// The model: its description, its example, and `frame`, which makes the next frame of a video from its maps.
// `vid2vid play` runs it in Python. In an exported folder, a worker of the browser runs it.

const ARRAYS = { uint8: Uint8Array, int32: Int32Array, float32: Float32Array };

export class Model {
  static async open(say) {
    const about = await (await fetch('model.json')).json(), arrays = {}, objects = {};
    const read = async (file, { type, shape }, count) => {
      const all = new ARRAYS[type](await unpacked(file)), size = shape.reduce((a, b) => a * b, 1);
      return Array.from({ length: count }, (_, t) => all.slice(t * size, (t + 1) * size));
    };
    for (const [name, input] of Object.entries(about.inputs)) {
      arrays[name] = await read(`${name}.bin`, input, input.count);
      if (about.things && name !== 'looks') objects[name] = await read(`things_${name}.bin`, input, about.things);
    }
    const run = about.server ? inPython(about) : await inBrowser(about, arrays, say);
    return Object.assign(new Model(), { about, arrays, objects, run });
  }

  // `video`: a new number begins a new video. Returns the RGB values of the frame.
  frame(maps, video, look) {
    return this.run(this.arrays.looks ? { ...maps, looks: this.arrays.looks[look] } : maps, video);
  }

  // Sends a picture of a camera. Returns the frame and a drawing of the maps that were found in the picture.
  async picture({ data, height }, video) {
    const answer = await post(`picture?video=${session}-${video}&height=${height}`, data);
    return [answer.subarray(0, answer.length / 2), answer.subarray(answer.length / 2)];
  }

  // Returns an mp4 of these maps at the size of the footage. Before it, the server sends a byte for each finished frame.
  async film(frames, look, progress) {
    const names = Object.keys(this.about.inputs), looks = this.arrays.looks?.[look];
    const response = await request(`film?look=${look}`, joined(frames.flatMap(maps => names.map(name => maps[name] ?? looks))));
    const reader = response.body.getReader(), parts = [];
    const next = () => reader.read().catch(() => {
      throw new Error('The film could not be finished: see the terminal of `vid2vid play`.');
    });
    for (let received = 0, part = await next(); !part.done; part = await next()) {
      parts.push(part.value);
      received += part.value.length;
      progress(Math.min(received, frames.length));
    }
    return new Blob(parts).slice(frames.length, undefined, 'video/mp4');
  }
}

const session = Math.random().toString(36).slice(2);

export async function unpacked(file) {
  const response = await fetch(file);
  return new Response(response.body.pipeThrough(new DecompressionStream('deflate'))).arrayBuffer();
}

async function request(address, body) {
  const response = await fetch(address, { method: 'POST', body }).catch(() => {
    throw new Error('The model has stopped: start `vid2vid play` again, and reload this page.');
  });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

const post = async (address, body) => new Uint8Array(await (await request(address, body)).arrayBuffer());

function inPython(about) {
  return (maps, video) => post(`frame?video=${session}-${video}`, joined(Object.keys(about.inputs).map(name => maps[name])));
}

// The bytes of all arrays. A Blob would take a detour through another process of the browser.
function joined(arrays) {
  const bytes = new Uint8Array(arrays.reduce((sum, one) => sum + one.byteLength, 0));
  let at = 0;
  for (const { buffer, byteOffset, byteLength } of arrays) {
    bytes.set(new Uint8Array(buffer, byteOffset, byteLength), at);
    at += byteLength;
  }
  return bytes;
}

// Loads the page once more if this lets the model use several cores: see headers.js.
async function useAllCores() {
  if (crossOriginIsolated || !navigator.serviceWorker || sessionStorage.getItem('reloaded')) return;
  await navigator.serviceWorker.register('headers.js');
  await navigator.serviceWorker.ready;
  sessionStorage.setItem('reloaded', 'yes');
  location.reload();
  await new Promise(() => {});
}

async function inBrowser(about, arrays, say) {
  say('Loading the model…');
  await useAllCores().catch(() => {}); // one core is enough to play
  const processor = await started(about, 'wasm');
  let best = processor;
  const maps = Object.fromEntries(Object.entries(arrays).map(([name, values]) => [name, values[0]]));
  fasterOnGpu(about, processor, maps).then(gpu => (best = gpu ?? best)).catch(error => console.warn('WebGPU cannot run this model:', error));
  return (given, video) => best.frame(given, video);
}

// Starts a worker with the model. It makes one frame after another.
async function started(about, device) {
  const worker = new Worker('worker.js', { type: 'module' });
  let last = Promise.resolve();
  const ask = message => (last = last.catch(() => {}).then(() => new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => (data.problem ? reject(new Error(data.problem)) : resolve(data));
    worker.onerror = () => reject(new Error('The model cannot run in this browser.'));
    worker.postMessage(message);
  })));
  await ask({ about, device });
  return { frame: async (maps, video) => (await ask({ maps, video })).frame, end: () => worker.terminate() };
}

// Returns the model on WebGPU if its frames are the same and come sooner. Meanwhile, the processor makes the video.
async function fasterOnGpu(about, processor, maps) {
  const adapter = await navigator.gpu?.requestAdapter();
  if (!adapter || adapter.info?.isFallbackAdapter) return null;
  const gpu = await started(about, 'webgpu'), trials = [];
  for (const device of [gpu, processor]) {
    await device.frame(maps, 'trial');
    await device.frame(maps, 'trial');
    const start = performance.now(), rgb = await device.frame(maps, 'trial');
    trials.push({ rgb, time: performance.now() - start });
  }
  const [one, other] = trials;
  if (one.time < other.time && one.rgb.every((value, at) => Math.abs(value - other.rgb[at]) < 8)) return gpu;
  gpu.end();
  return null;
}
