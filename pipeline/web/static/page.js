export const $ = id => document.getElementById(id);

export function say(text, problem = false) {
  $('message').textContent = text;
  $('message').classList.toggle('problem', problem);
}
