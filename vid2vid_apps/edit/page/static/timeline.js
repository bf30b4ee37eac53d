// The timeline: a ruler with the cuts, and a lane for each layer with its edited, unsure and absent frames.

import { colourOf } from './layers.js';
import { $, about, last, model, onChange, seek } from './model.js';

const RULER = 20, LANE = 14; // in pixels
const COLOURS = { back: '#0d0e10', text: '#9ba2ac', unsure: '#ff9f1c', absent: '#9ba2ac', unfinished: '#34373d', finished: '#3fae6a', playhead: '#5b9bff' };
const canvas = $('timeline'), context = canvas.getContext('2d');

function draw() {
  const { clientWidth: width, clientHeight: height } = canvas, { layers, cuts, unfinished } = model.state;
  Object.assign(canvas, { width: width * devicePixelRatio, height: height * devicePixelRatio });
  context.scale(devicePixelRatio, devicePixelRatio);
  const x = t => (t / (last + 1)) * width;
  const bars = (ranges, top, thickness, colour) => {
    context.fillStyle = colour;
    ranges.forEach(([first, end]) => context.fillRect(x(first), top, Math.max(x(end + 1) - x(first), 2), thickness));
  };
  bars([[0, last]], 0, height, COLOURS.back);
  drawRuler(x, width);
  bars(layers.length ? [[0, last]] : [], RULER - 3, 3, COLOURS.finished);
  bars(layers.flatMap(layer => layer.unsure), RULER - 3, 3, COLOURS.unsure);
  bars(unfinished, RULER - 3, 3, COLOURS.unfinished);
  const lane = Math.min(LANE, (height - RULER - 4) / Math.max(layers.length, 1));
  layers.forEach((layer, n) => {
    const top = RULER + 4 + n * lane, thickness = Math.max(lane - 3, 1);
    context.globalAlpha = 0.15;
    bars(layer.shown, top, thickness, colourOf(layer));
    context.globalAlpha = layer.name === model.selected ? 0.85 : 0.5;
    bars(layer.followed, top, thickness, colourOf(layer));
    context.globalAlpha = 1;
    bars(layer.unsure, top, thickness, COLOURS.unsure);
    bars(layer.absent ?? [], top, thickness, COLOURS.back);
    bars(layer.absent ?? [], top + thickness / 2 - 1, 3, COLOURS.absent);
    layer.marks.forEach(t => drawMark(x(t + 0.5), top + thickness / 2));
  });
  context.fillStyle = '#fff';
  cuts.forEach(t => context.fillRect(x(t) - 0.5, 0, 1, height));
  context.fillStyle = COLOURS.playhead;
  context.fillRect(x(model.t + 0.5) - 1, 0, 2, height);
  context.fillRect(x(model.t + 0.5) - 5, 0, 10, 8);
}

function drawRuler(x, width) {
  const wanted = (70 * (last + 1)) / width, power = 10 ** Math.max(0, Math.floor(Math.log10(wanted)));
  const step = [1, 2, 5, 10].map(factor => factor * power).find(frames => frames >= wanted);
  Object.assign(context, { fillStyle: COLOURS.text, font: '11px system-ui, sans-serif' });
  for (let t = 0; t <= last; t += step) {
    context.fillRect(x(t + 0.5), 4, 1, 10);
    context.fillText(about.numbers[t], x(t + 0.5) + 4, 13);
  }
}

function drawMark(x, y) {
  const diamond = new Path2D(`M${x} ${y - 6}l6 6-6 6-6-6z`);
  Object.assign(context, { fillStyle: '#fff', strokeStyle: '#000' });
  context.fill(diamond);
  context.stroke(diamond);
}

const scrub = ({ clientX }) => seek(Math.floor(((clientX - canvas.getBoundingClientRect().left) / canvas.clientWidth) * (last + 1)));
canvas.onpointerdown = event => (canvas.setPointerCapture(event.pointerId), scrub(event));
canvas.onpointermove = event => canvas.hasPointerCapture(event.pointerId) && scrub(event);
onChange(draw);
