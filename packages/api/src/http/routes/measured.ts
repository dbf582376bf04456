import type { OperationName } from '@engram/engine/node';
import type { RouteContext } from '../context.js';

/**
 * Runs the work of a handler, and counts and times it when it succeeds. Failures are counted where errors are
 * answered, because most of them never reach a handler.
 */
export async function measured<Result>(
  { metrics }: RouteContext,
  operation: OperationName,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  const started = performance.now();
  const result = await work();
  metrics.succeeded(operation, (performance.now() - started) / 1_000);
  return result;
}
