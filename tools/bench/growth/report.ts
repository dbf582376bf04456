import type { Excuse, Subject } from './subject.js';

export interface Cost {
  readonly cpuMs?: number;
  readonly writtenBytes?: number;
  readonly ramBytes?: number;
}

const ratioMax = 2;
/** Less than this for a call is the traffic of timers and of the benchmark itself. */
const writtenBytesMin = 100;

const usedBy = ({ cpuMs, ramBytes }: Cost): number => cpuMs ?? ramBytes! / 1e6;
const writtenBy = ({ writtenBytes = 0 }: Cost): number => Math.max(writtenBytes, writtenBytesMin);

/** Names each column of a row that grows beyond its bound, and with what. */
export function unexcused(costs: readonly Cost[], excuse?: Excuse): string[] {
  return (['used', 'written'] as const).flatMap((column) => {
    const [fresh, old, age] = ratiosOf(costs.map(column === 'used' ? usedBy : writtenBy));
    return [
      ...(Math.max(fresh!, old!) > (excuse?.[column] ?? ratioMax) ? [`${column}, by size`] : []),
      ...(age! > ratioMax ? [`${column}, by age`] : []),
    ];
  });
}

function verdictOn(costs: readonly Cost[], excuse: Excuse | undefined): string {
  const faults = unexcused(costs, excuse);
  if (faults.length > 0) return `**unexcused: ${faults.join('; ')}**`;
  return unexcused(costs).length > 0 ? excuse!.because : '';
}

/** @param rows The costs of each: fresh at the usual size and at ten times that, and then the same when old. */
export function renderGrowth(
  name: string,
  subject: Subject,
  size: number,
  rows: ReadonlyMap<string, readonly Cost[]>,
): string {
  const lines = [...rows].map(([row, costs]) => {
    const isRam = costs[0]!.ramBytes !== undefined;
    const used = costs.map(usedBy);
    const [ofUse, ofWrites] = [ratiosOf(used), ratiosOf(costs.map(writtenBy))];
    const cells = [row, `${Number(used[0]!.toPrecision(2))} ${isRam ? 'MB' : 'ms'}`, ...ofUse.map(shown)];
    cells.push(...(isRam ? ['', '', '', ''] : [`${Math.round(costs[0]!.writtenBytes!)} B`, ...ofWrites.map(shown)]));
    return `| ${cells.join(' | ')} | ${verdictOn(costs, subject.excuses[row])} |`;
  });
  const ratios = '10 × data | the same, old | old ÷ fresh';
  return [
    `| ${name}, ${size} ${subject.unit} | CPU or RAM | ${ratios} | written | ${ratios} | why above ${ratioMax} |`,
    `|---|${'--:|'.repeat(8)}---|`,
    ...lines,
    '',
  ].join('\n');
}

/** Age is compared at the larger size. */
function ratiosOf([usual, large, usualOld, largeOld]: readonly number[]): number[] {
  return [large! / usual!, largeOld! / usualOld!, largeOld! / large!];
}

const shown = (ratio: number): string => ratio.toFixed(1);

/** What the costliest node has used until it served. */
export interface Start {
  readonly cpuMs: number;
  readonly peakBytes: number;
}

const ramRatioMax = 1.5;

export const restartHeading =
  '| a start after a kill | CPU | aged ÷ young | peak RAM | aged ÷ young | |\n|---|--:|--:|--:|--:|---|';

export const startHasGrown = (young: Start, aged: Start): boolean =>
  aged.cpuMs > ratioMax * young.cpuMs || aged.peakBytes > ramRatioMax * young.peakBytes;

export function renderRestart(name: string, young: Start, aged: Start): string {
  const cpu = `${Math.round(young.cpuMs)} ms | ${shown(aged.cpuMs / young.cpuMs)}`;
  const ram = `${Math.round(young.peakBytes / 1e6)} MB | ${shown(aged.peakBytes / young.peakBytes)}`;
  return `| ${name} | ${cpu} | ${ram} | ${startHasGrown(young, aged) ? '**unexcused**' : ''} |`;
}
