import { onTestFinished, vi } from 'vitest';

/** Collects the process warnings with a code until the test ends, and prints none. */
export function warningsWith(code: string): readonly string[] {
  const messages: string[] = [];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((message, options) => {
    if (options?.code === code) messages.push(String(message));
  });
  onTestFinished(() => spy.mockRestore());
  return messages;
}
