/** Work that can pause after each step, which takes about a millisecond. Any other work may run during a pause. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Takes all steps without a pause. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}
