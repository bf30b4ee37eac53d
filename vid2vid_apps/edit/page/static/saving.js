// Saves the video, or trains a look. Both run the pipeline, whose progress a dialog shows.

import { $, about, element, fetchState, fill, model, onChange, post, say, update } from './model.js';

let isAsking = false; // whether saving may begin with a training

async function start(stage) {
  isAsking = false;
  if (await post(`runs/${stage}`)) {
    await fetchState();
    $('run').showModal(); // also for a run that has already failed
    show();
  }
  update({ direction: 0 });
}

export function save() {
  const { layers, run, needsTraining, mayNeedTraining } = model.state;
  if (!layers.length) return say('there is nothing to save yet: select a thing, or paint');
  if (mayNeedTraining) return say('the keyframes are still being looked at: save in a moment');
  isAsking = needsTraining;
  if (!isAsking && !(run?.isSaving && run.state === 'done' && !run.isOutdated)) return start('report');
  $('run').showModal();
  update({ direction: 0 });
}

function texts(run) {
  if (isAsking) return ['The look needs training first', `That takes ${about.trainingTime}.`];
  if (run.state === 'running') return [run.isSaving ? 'Saving the video' : 'Training the look', run.detail];
  if (run.state === 'failed') return ['That did not work', run.lines.join('\n')];
  return ['The video is ready', `It is also in ${run.folder}, with the masks of things.`];
}

function links({ files, warnings }) {
  const link = (text, properties) => element('a', { className: 'file', ...properties }, text);
  const downloads = files.map(({ name, about: kind }) => {
    const download = name.replace('result', `${about.name}-edited`);
    return link(`Download ${download} (${kind})`, { href: `results/${name}?${Date.now()}`, download });
  });
  const toCheck = warnings.length ? [element('h3', {}, 'Please check'), ...warnings.map(line => element('p', {}, line))] : [];
  return [...toCheck, ...downloads, link('Open the report', { href: 'results/index.html', target: '_blank' })];
}

function show() {
  const { run, needsTraining } = model.state, isRunning = run?.state === 'running';
  $('training').hidden = !needsTraining;
  if (isRunning && !$('run').open) $('run').showModal();
  if (!isAsking && (!run || run.state === 'cancelled' || (run.state === 'done' && !run.isSaving))) $('run').close();
  if (!$('run').open) return;
  [$('run-title').textContent, $('run-detail').textContent] = texts(run);
  Object.assign($('run-progress'), { hidden: !isRunning, value: run?.progress ?? 0 });
  $('run-start').hidden = !isAsking;
  $('run-cancel').hidden = !isRunning;
  $('run-close').hidden = isRunning;
  const files = isAsking ? [] : run.files;
  fill($('run-files'), files, () => (files.length ? links(run) : []));
}

$('training-time').textContent = about.trainingTime;
$('save').onclick = save;
$('train').onclick = () => start('train');
$('run-start').onclick = () => start('report');
$('run-cancel').onclick = () => post('runs/cancel');
$('run-close').onclick = () => $('run').close();
$('run').onclose = () => ((isAsking = false), update());
onChange(show);
