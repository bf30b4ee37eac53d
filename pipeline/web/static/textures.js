// Edges for areas that somebody draws. Without any, a tree is as smooth as the sky.

const LEAST_SIDE = 8;
const LEAST_EDGES = 0.05; // With a lower share of edges, a square has only single lines, which must not be repeated.

// Returns a function that gives the edge at (x, y) of an area of class `id`: a square of this class in the example, mirrored again and again.
export function textureOf(id, frames, lines, width) {
  const { side, t, corner } = largestSquare(id, frames, width);
  const mirrored = at => Math.min(at % (2 * side), 2 * side - 1 - (at % (2 * side)));
  const edge = (x, y) => lines[t][corner - mirrored(y) * width - mirrored(x)];
  let count = 0;
  for (let y = 0; y < side; y++) for (let x = 0; x < side; x++) count += edge(x, y) > 0;
  return side >= LEAST_SIDE && count >= LEAST_EDGES * side ** 2 ? edge : () => 0;
}

// `corner` is its lower right pixel in frame `t`.
function largestSquare(id, frames, width) {
  let best = { side: 0 };
  frames.forEach(({ ids }, t) => {
    const sides = new Uint16Array(ids.length);
    for (let at = width; at < ids.length; at++) {
      if (ids[at] === id && at % width) sides[at] = 1 + Math.min(sides[at - 1], sides[at - width], sides[at - width - 1]);
      if (sides[at] > best.side) best = { side: sides[at], t, corner: at };
    }
  });
  return best;
}
