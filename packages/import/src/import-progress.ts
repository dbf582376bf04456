/** Shows how far an import is, also while a chunk is under way. With a model, one chunk takes minutes. */
import type { Terminal } from '@engram/terminal';
import type { ApiClient } from '@engram/contract/client/api-client';
import { Progress } from '@engram/terminal/progress';
import { readableBytes } from '@engram/terminal/tables';
import type { Input } from './input.js';
import type { Report } from './report.js';
import type { Sender } from './send.js';

export interface ImportProgress {
  /** Everything that was read so far is done. */
  step(): void;
  stop(): void;
}

const tickMs = 1_000;
/** Even a model is soon done with these. */
const fewLines = 16;

export function showProgress(
  cli: Terminal,
  node: ApiClient,
  input: Input,
  report: Report,
  sender: Sender,
): ImportProgress {
  // These are read at once, so their bytes say nothing about what is left.
  const total = input.form === 'markdown' || input.form === 'csv' ? undefined : input.bytesTotal;
  const progress = new Progress(cli, { label: 'importing', total, format: readableBytes });
  let bytesDone = 0;
  let isStopped = false;
  const show = (): void => {
    const { lines, results } = sender.underWay;
    const share = lines === 0 ? 0 : results.size / lines;
    const bytes = bytesDone + Math.floor((input.bytesRead() - bytesDone) * Math.min(1, share));
    if (!isStopped) progress.update(bytes, report.counts([...results.values()]));
  };
  let hasAsked = false;
  const beginEarly = async (): Promise<void> => {
    hasAsked = true;
    const status = await node.status().catch(() => undefined);
    if (status?.models.some(({ role }) => role === 'embedder')) progress.printNext();
    show();
  };
  const timer = setInterval(() => (!hasAsked && report.lines > fewLines ? void beginEarly() : show()), tickMs).unref();
  return {
    step() {
      bytesDone = input.bytesRead();
      show();
    },
    stop() {
      isStopped = true;
      clearInterval(timer);
      progress.stop();
    },
  };
}
