/** Reads the result of `engram bench --json`. */
import { readFile } from 'node:fs/promises';
import { UsageError } from '@engram/common/usage-error';
import { slownessOf } from './plan.js';

interface Requests {
  readonly answered?: unknown;
  readonly refused?: Readonly<Record<string, number>>;
}

interface BenchResult extends Partial<Record<'stores' | 'recalls' | 'reads' | 'updates' | 'inserts', Requests>> {
  readonly processor?: { readonly ms_per_request?: unknown; readonly copies?: unknown };
}

const hint =
  'Write it with `engram bench --recalls 0 --duration 60s --json > FILE`, or with `--workload keys` in place of `--recalls 0`, on a machine like those of the cluster.';

/** How much slower the machine is on which `engram bench` ran. */
export async function slownessFrom(file: string): Promise<number> {
  const text = await readFile(file, 'utf8');
  let found: BenchResult;
  try {
    found = (JSON.parse(text) as BenchResult | null) ?? {};
  } catch {
    throw new UsageError(`${file} is not JSON`, hint);
  }
  const { ms_per_request: ms, copies } = found.processor ?? {};
  if (typeof ms !== 'number' || !(ms > 0) || typeof copies !== 'number' || !(copies >= 1))
    throw new UsageError(`${file} does not say how much CPU time a request took`, hint);
  if (found.reads !== undefined) {
    for (const kind of ['reads', 'updates', 'inserts'] as const) checkAnswered(file, kind, found[kind]);
    return slownessOf('keys', ms, copies);
  }
  if (found.recalls?.answered !== 0)
    throw new UsageError(`${file} mixes stores and recalls, so the cost of a store is unknown`, hint);
  checkAnswered(file, 'stores', found.stores);
  return slownessOf('stores', ms, copies);
}

/** The processor time of refused requests would count for the others. */
function checkAnswered(file: string, kind: string, requests: Requests | undefined): void {
  const answered = requests?.answered;
  const failed = Object.values(requests?.refused ?? {}).reduce((sum, count) => sum + count, 0);
  if (typeof answered !== 'number' || failed > answered / 100)
    throw new UsageError(`${file} is from a node that refused ${failed} ${kind}`, `Lower the --rate. ${hint}`);
}
