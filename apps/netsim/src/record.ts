import { EngramError } from '@engram/kernel';
import { version } from './version.js';
import { isClusterPlan, type AnyPlan, type AnyReport } from './any-run.js';
import { checkClusterPlan } from './clusters/plan.js';
import type { Plan } from './plan.js';
import { checkPlan } from './run-plan.js';

/** The contents of a saved run: a plan with its complete schedule, and the trace hash of the run. */
export interface RunRecord {
  readonly format: typeof recordFormat;
  readonly version: string;
  readonly hash: string;
  readonly plan: AnyPlan;
}

const recordFormat = 'netsim-run-1';

export function recordOf({ plan, hash }: AnyReport): string {
  return `${JSON.stringify({ format: recordFormat, version, hash, plan } satisfies RunRecord, null, 2)}\n`;
}

/**
 * Throws `invalid_argument` if the text is not a record. The schedule may have been edited by hand; the world checks
 * it.
 */
export function parseRecord(text: string, file: string): RunRecord {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new EngramError('invalid_argument', `${file} is not JSON`, {
      cause,
      hint: 'Give a file that `netsim run --save` has written.',
    });
  }
  if (!isRecord(value))
    throw new EngramError('invalid_argument', `${file} is not a recorded run of format ${recordFormat}`, {
      hint: 'Give a file that `netsim run --save` has written.',
    });
  if (!isClusterPlan(value.plan)) checkPlan(value.plan);
  else checkClusterPlan(value.plan);
  return value;
}

function isRecord(value: unknown): value is RunRecord {
  if (typeof value !== 'object' || value === null) return false;
  const { format, hash, plan } = value as Partial<RunRecord>;
  if (format !== recordFormat || typeof hash !== 'string' || typeof plan !== 'object' || plan === null) return false;
  const { scenario, seed, names, spares, schedule } = plan as Partial<Plan>;
  return (
    typeof scenario === 'string' &&
    typeof seed === 'string' &&
    [names, schedule, ...(isClusterPlan(plan) ? [] : [spares])].every((list) => Array.isArray(list))
  );
}
