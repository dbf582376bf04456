/** Several calls of one process on one key, as one command. They run together or not at all, so no repetition can reorder them. */
import { execute, resultOf, type Execution, type Request, type Result } from './commands.js';
import { never, type Binary } from './rows.js';

export const stepsMax = 512;

/** A read names the earlier step that has its value, so that a receipt holds at most one value that the caller has not sent. */
type StepResult = [Result['outcome'], value: Binary | number, version: number, expiresAt: number];

export function executeSequence(steps: readonly Request[], execution: Execution): Result {
  let known = { version: -1, step: 0 };
  const results = steps.map((request, step): StepResult => {
    const isRead = request.verb === 'get';
    const { outcome, value, version, expiresAt } = isRead
      ? resultOf('done', execution.rows.get(request.key, execution.now))
      : execute(request, execution);
    if (isRead && version === known.version) return [outcome, known.step, version, expiresAt];
    if (isRead) known = { version, step };
    else if (request.verb === 'set' && outcome === 'done') known = { version: execution.version, step };
    return [outcome, value, version, expiresAt];
  });
  return resultOf('done', { value: JSON.stringify(results), version: 0, expiresAt: never });
}

export function resultsOfSequence(steps: readonly Request[], whole: Result): Result[] {
  const results = JSON.parse(whole.value) as StepResult[];
  const valueOf = (step: number): Binary =>
    steps[step]!.verb === 'set' ? steps[step]!.value : (results[step]![1] as Binary);
  return results.map(([outcome, value, version, expiresAt]) => ({
    outcome,
    value: typeof value === 'number' ? valueOf(value) : value,
    version,
    expiresAt,
  }));
}
