// Runs the model with ONNX Runtime Web on one device: `wasm`, the processor, or `webgpu`.

import { unpacked } from './model.js';

const RUNTIMES = { wasm: 'ort-wasm-simd-threaded', webgpu: 'ort-wasm-simd-threaded.asyncify' };

let about, Tensor, steps;
const videos = new Map(); // the state of the last two, by their names

async function load(device) {
  const ort = await import(`./ort/ort.${device}.min.js`).catch(() => {
    throw new Error('the folder ort is missing here, or the web server sends .js files with a wrong type; see the guide "Play with a model"');
  });
  const runtime = new URL(`ort/${RUNTIMES[device]}`, import.meta.url).href;
  ort.env.wasm.wasmPaths = { mjs: `${runtime}.js`, wasm: `${runtime}.wasm` };
  ort.env.wasm.wasmBinary = await unpacked(`${runtime}.wasm.bin`).catch(() => undefined); // somebody may have copied the .wasm file
  ort.env.wasm.numThreads = self.crossOriginIsolated ? navigator.hardwareConcurrency : 1;
  ort.env.logLevel = 'error';
  Tensor = ort.Tensor;
  steps = [];
  for (const file of about.page_steps ?? about.steps) {
    steps.push(await ort.InferenceSession.create(file, { executionProviders: [device] }));
  }
}

async function frame(maps, video) {
  const state = videos.get(video) ?? {}, feeds = { ...state };
  for (const [name, values] of Object.entries(maps)) feeds[name] = new Tensor(about.inputs[name].type, values, about.inputs[name].shape);
  const { frame, ...kept } = await steps[Object.keys(state).length ? 1 : 0].run(feeds);
  videos.delete(video);
  videos.set(video, Object.fromEntries(Object.entries(kept).map(([name, tensor]) => [name.replace(/^next_/, ''), tensor])));
  if (videos.size > 2) videos.delete(videos.keys().next().value);
  return frame.data;
}

async function answer(message) {
  if (message.about) {
    about = message.about;
    await load(message.device);
    return {};
  }
  return { frame: await frame(message.maps, message.video) };
}

self.onmessage = ({ data }) => answer(data).then(
  found => self.postMessage(found),
  error => self.postMessage({ problem: `The model cannot run in this browser: ${error.message ?? error}` }),
);
