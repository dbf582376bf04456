/** Draws what becomes of the offered requests, with a panel for each system and one scale for all. */
import type { Outcome } from './senders.js';

export interface Panel {
  readonly title: string;
  /** Requests per second by their outcome, at a multiple of the capacity. */
  readonly steps: readonly (Readonly<Record<Outcome, number>> & { readonly factor: number })[];
}

const layers = [
  ['accepted', '#1f6fb2', 'accepted within 2 s'],
  ['refused', '#c3cbd3', 'refused within 2 s'],
  ['unanswered', '#d9541e', 'no answer in time'],
] as const;
const [LEFT, PANEL, TOP, BOTTOM, HEIGHT] = [64, 340, 64, 290, 340];

const text = (x: number, y: number, content: string | number, anchor = 'middle'): string =>
  `<text x="${x}" y="${y.toFixed(1)}" text-anchor="${anchor}">${content}</text>`;
const box = (x: number, y: number, width: number, height: number, fill: string): string =>
  `<rect x="${x}" y="${y.toFixed(1)}" width="${width}" height="${height.toFixed(1)}" fill="${fill}"/>`;

export function overloadChart(panels: readonly Panel[]): string {
  const width = LEFT + Math.max(2, panels.length) * PANEL;
  const most = Math.max(
    ...panels.flatMap(({ steps }) => steps.map((one) => one.accepted + one.refused + one.unanswered)),
  );
  const unit = 10 ** Math.floor(Math.log10(most / 2));
  const tick = unit * [1, 2, 5].find((times) => most / (times * unit) <= 6)!;
  const heightOf = (rate: number): number => ((BOTTOM - TOP) * rate) / most;
  const parts = [box(0, 0, width, HEIGHT, '#fff'), text(8, 22, 'writes per second', 'start')];
  for (const [at, [, fill, label]] of layers.entries())
    parts.push(box(220 + 170 * at, 11, 12, 12, fill), text(238 + 170 * at, 22, label, 'start'));
  for (let rate = 0; rate <= most; rate += tick) {
    const y = BOTTOM - heightOf(rate);
    parts.push(box(LEFT, y, width - LEFT - 8, 1, '#e6e9ec'), text(LEFT - 8, y + 4, rate, 'end'));
  }
  for (const [place, { title, steps }] of panels.entries()) {
    const middle = LEFT + (place + 0.5) * PANEL;
    parts.push(text(middle, TOP - 12, title), text(middle, BOTTOM + 38, 'offered load, in multiples of its capacity'));
    for (const [at, step] of steps.entries()) {
      const x = middle + 64 * (at - (steps.length - 1) / 2);
      let y = BOTTOM;
      for (const [outcome, fill] of layers) {
        y -= heightOf(step[outcome]);
        parts.push(box(x - 22, y, 44, heightOf(step[outcome]), fill));
      }
      parts.push(text(x, BOTTOM + 18, `${step.factor} ×`));
    }
  }
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" viewBox="0 0 ${width} ${HEIGHT}" font-family="sans-serif" font-size="13" fill="#222">`;
  return [svg, '<title>Writes under overload</title>', ...parts, '</svg>', ''].join('\n');
}
