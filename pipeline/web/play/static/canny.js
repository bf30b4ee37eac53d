// Canny edges, like those of cv2.Canny with its default settings, which the model learned from.

export function canny({ data, width, height }, low, high) {
  const grey = new Float32Array(width * height);
  for (let at = 0; at < grey.length; at++) grey[at] = Math.round(0.299 * data[4 * at] + 0.587 * data[4 * at + 1] + 0.114 * data[4 * at + 2]);
  const pixel = (x, y) => grey[Math.max(0, Math.min(height - 1, y)) * width + Math.max(0, Math.min(width - 1, x))];
  const dx = new Float32Array(grey.length), dy = new Float32Array(grey.length), strength = new Float32Array(grey.length);
  for (let y = 0, at = 0; y < height; y++)
    for (let x = 0; x < width; x++, at++) {
      const [a, b, c, d, f, g, h, i] = [
        pixel(x - 1, y - 1), pixel(x, y - 1), pixel(x + 1, y - 1), pixel(x - 1, y),
        pixel(x + 1, y), pixel(x - 1, y + 1), pixel(x, y + 1), pixel(x + 1, y + 1),
      ];
      dx[at] = c + 2 * f + i - a - 2 * d - g;
      dy[at] = g + 2 * h + i - a - 2 * b - c;
      strength[at] = Math.abs(dx[at]) + Math.abs(dy[at]);
    }
  const of = (x, y) => (x < 0 || y < 0 || x >= width || y >= height ? 0 : strength[y * width + x]);
  const edges = new Uint8Array(grey.length), ridge = new Uint8Array(grey.length), todo = [];
  for (let y = 0, at = 0; y < height; y++)
    for (let x = 0; x < width; x++, at++) {
      if (strength[at] <= low) continue;
      // The edge is thinned across its direction, of which there are four.
      const [across, down] = [Math.abs(dx[at]), Math.abs(dy[at])], slope = down / across;
      const step = slope < Math.tan(Math.PI / 8) ? [1, 0] : slope > Math.tan((3 * Math.PI) / 8) ? [0, 1] : [dx[at] * dy[at] < 0 ? -1 : 1, 1];
      const [before, after] = [of(x - step[0], y - step[1]), of(x + step[0], y + step[1])];
      ridge[at] = strength[at] > before && (step[0] && step[1] ? strength[at] > after : strength[at] >= after);
      if (ridge[at] && strength[at] > high) todo.push(at);
    }
  // Weak edges count where they go on from strong ones.
  while (todo.length) {
    const at = todo.pop(), x = at % width;
    if (edges[at]) continue;
    edges[at] = 255;
    for (const row of [-width, 0, width])
      for (const side of [-1, 0, 1]) if (x + side >= 0 && x + side < width && ridge[at + row + side] && !edges[at + row + side]) todo.push(at + row + side);
  }
  return edges;
}
