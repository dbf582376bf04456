import type { ChildProcess, Serializable } from 'node:child_process';

/** Sends the question, if there is one, and resolves with the next message of the process. */
export function ask<Answer>(child: ChildProcess, question?: Serializable): Promise<Answer> {
  if (question) child.send(question);
  return new Promise((resolve, reject) => {
    const ended = (): void => reject(new Error('a process of the benchmark has ended'));
    child.once('exit', ended).once('message', (answer) => (child.off('exit', ended), resolve(answer as Answer)));
  });
}
