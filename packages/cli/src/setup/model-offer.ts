import type { ModelNames } from '@engram/api/models/model-names';
import { thisProgram } from '../agents/node-process.js';
import { print } from '@engram/terminal';
import type { Cli } from '../commands/cli.js';
import type { Questions } from '@engram/agents/setup/questions';

/** The models that measure best. The figures are those of docs/recall-quality.md. */
const offer = `Engram finds memories by their words. A small local model, e5, also finds
them by their meaning. It reads English only, and no text leaves this machine.
  gain  questions in other words find about 6 of 10 answers, not 3 (our test)
  cost  a download of 134 MB from Hugging Face, about 0.5 GB of RAM while agents
        use Engram, and about 90 ms for each store and 50 ms for each recall
For notes in other languages, say no, and run setup with --embedder multilingual
(480 MB, about 1.1 GB of RAM).
Later, --embedder e5 turns the model on, and --embedder none turns it off.`;

/** Returns the model if the user wants it. It is not offered if this installation cannot run it. */
export async function offerModel({ stderr }: Cli, questions: Questions): Promise<ModelNames> {
  if (!questions.areInteractive || !thisProgram().canRunModels) return {};
  print(stderr, offer);
  return (await questions.confirm('Use the model?')) ? { embedder: 'e5' } : {};
}
