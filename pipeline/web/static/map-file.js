// Saves maps as PNG images in the colours of the classes, and opens them again. `vid2vid synthesize --maps` reads them, too.
// The numbers of the objects and the edges follow after the image, where other programs ignore them.

const PNG_END = [0x49, 0x45, 0x4e, 0x44, 0xae, 0x42, 0x60, 0x82];

const SLIGHT = 2; // Some browsers change the pixels of a canvas by up to this much, so that pages cannot recognize a visitor.

const hex = colour => '#' + colour.map(part => part.toString(16).padStart(2, '0')).join('');

export function toImage(ids, width, height, classes) {
  const image = new ImageData(width, height), pixels = new Uint32Array(image.data.buffer);
  const colours = new Uint32Array(256).fill(0xff000000); // bytes in memory: red, green, blue, alpha
  for (const { id, colour: [red, green, blue] } of classes) colours[id] = 0xff000000 + (blue << 16) + (green << 8) + red;
  for (let at = 0; at < ids.length; at++) pixels[at] = colours[ids[at]];
  return image;
}

export async function toFile(canvas, instances, lines = '') {
  const png = await new Promise(resolve => canvas.toBlob(resolve));
  return new Blob([png, await through(new CompressionStream('deflate'), new Blob([instances, lines]))], { type: 'image/png' });
}

const through = (stream, blob) => new Response(blob.stream().pipeThrough(stream)).arrayBuffer();

// Returns the numbers of the objects and the edges, as far as the file has them.
export async function readMore(file, count) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const end = 8 + bytes.findIndex((_, at) => PNG_END.every((one, place) => bytes[at + place] === one));
  if (end < 8 || end >= bytes.length) return {};
  const found = await through(new DecompressionStream('deflate'), new Blob([bytes.subarray(end)])).catch(() => new ArrayBuffer(0));
  if (![4 * count, 5 * count].includes(found.byteLength)) return {};
  return { instances: new Int32Array(found, 0, count), lines: found.byteLength > 4 * count && new Uint8Array(found, 4 * count) };
}

// Returns the id of the class with the nearest colour, or undefined if none is nearly the same.
function idOf(colour, classes) {
  const differences = classes.map(c => Math.max(...c.colour.map((part, n) => Math.abs(part - colour[n]))));
  const least = Math.min(...differences);
  return least > SLIGHT ? undefined : classes[differences.indexOf(least)].id;
}

// Returns the class ids of an image. Throws an error with a sentence for the person if the model cannot use it.
export async function readMap(file, width, height, classes) {
  let bitmap;
  try {
    bitmap = await createImageBitmap(file, { colorSpaceConversion: 'none', premultiplyAlpha: 'none' });
  } catch {
    throw new Error(`${file.name} is not an image that the browser can open.`);
  }
  if (Math.abs(bitmap.width / bitmap.height - width / height) > 0.01)
    throw new Error(`${file.name} has ${bitmap.width}×${bitmap.height} pixels, but the model needs ${width}×${height}, or a multiple of it.`);
  const context = new OffscreenCanvas(width, height).getContext('2d', { willReadFrequently: true });
  context.imageSmoothingEnabled = false;
  context.drawImage(bitmap, 0, 0, width, height);
  const { data } = context.getImageData(0, 0, width, height), ids = new Uint8Array(width * height);
  const all = [...classes, { id: 255, colour: [0, 0, 0] }], found = new Map(); // a class may be black, too, and comes first
  for (let at = 0; at < ids.length; at++) {
    const rgb = [...data.subarray(4 * at, 4 * at + 3)], colour = hex(rgb);
    if (!found.has(colour)) found.set(colour, idOf(rgb, all));
    if (found.get(colour) === undefined) {
      const place = `at x=${at % width}, y=${Math.floor(at / width)}`;
      throw new Error(`${file.name} has the colour ${colour} ${place}, which no class has. Use the colours of the classes, and save it as PNG.`);
    }
    ids[at] = found.get(colour);
  }
  return ids;
}
