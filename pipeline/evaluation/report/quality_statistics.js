// Draws the histograms of histograms.py, and lists what is left out. It uses the functions of quality_page.js.
const { statistics = [], left_out: leftOut = [] } = window.notes ?? {};
const rounded = value => Number(value.toPrecision(3));

// Returns a label at the position of `value` on the axis of the bins with these `edges`.
function labelAt(className, text, value, edges) {
  const label = element("span", className, text);
  const [start, end] = [edges[0], edges.at(-1)].map(Math.sqrt);
  label.style.left = `${(100 * (Math.sqrt(value) - start)) / (end - start)}%`;
  return label;
}

function histogramOf({ edges, kept, dropped, limits }) {
  const plot = element("div", "histogram");
  const highest = Math.max(...kept.map((count, bin) => count + dropped[bin]));
  const edge = bin => rounded(edges[bin]);
  kept.forEach((_, bin) => {
    const bar = element("div", "bar");
    bar.title = `${edge(bin)} to ${edge(bin + 1)}: ${kept[bin]} within the limits, ${dropped[bin]} outside`;
    for (const [className, count] of [["dropped", dropped[bin]], ["kept", kept[bin]]]) {
      if (count) bar.appendChild(element("i", className)).style.height = `${(100 * count) / highest}%`;
    }
    plot.append(bar);
  });
  for (let bin = 0; bin < kept.length; bin += 8) plot.append(labelAt("tick", edge(bin), edges[bin], edges));
  plot.append(...Object.entries(limits).map(([side, value]) => labelAt("limit", `${side} ${value}`, value, edges)));
  return plot;
}

function exampleOf({ clip, value, image, dropped }) {
  const figure = element("figure", dropped ? "dropped" : "");
  figure.title = clip;
  figure.append(Object.assign(element("img", ""), { src: image, alt: clip }));
  figure.append(element("figcaption", "", `${rounded(value)}${dropped ? " · dropped" : ""}`));
  figure.append(element("small", "", clip));
  return figure;
}

for (const statistic of statistics) {
  const section = element("section", "statistic"), about = element("div", ""), examples = element("div", "examples");
  const numDropped = statistic.dropped.reduce((sum, count) => sum + count);
  const effect = Object.keys(statistic.limits).length ? `drops ${numDropped} of the clips` : "no limit";
  about.append(element("h3", "", `${statistic.name}: ${effect}`), histogramOf(statistic));
  examples.append(...statistic.examples.map(exampleOf), element("p", "note", statistic.meaning));
  section.append(about, examples);
  $("statistics").append(section);
}
$("statistics").hidden = !statistics.length;

$("left-out").hidden = !leftOut.length;
$("left-out").querySelector("summary").textContent = `Left out, with the reasons (${leftOut.length})`;
paginate($("left-out").querySelector("tbody"), $("left-out").querySelector("button"), leftOut, ([name, reason]) => {
  const row = element("tr", "");
  row.append(element("th", "", name), element("td", "", reason));
  return row;
});
