/** The one way in which the page writes, and says what it has done. */
import type { EngramError, Memory } from '@engram/client';
import { signal, useSignal } from '@preact/signals';
import { choice } from './address.js';
import { errorOf } from './errors.js';
import { reload } from './loading.js';

export interface Done {
  readonly text: string;
  /** The memory that gets the focus, if the list has it. */
  readonly memory?: Pick<Memory, 'space' | 'id'>;
}

/** What the latest action has done. It ends with the next action or choice. */
export const done = signal<Done>();
choice.subscribe(() => (done.value = undefined));

export interface Action {
  /** Does nothing while an earlier call is under way. */
  readonly run: () => void;
  readonly isBusy: boolean;
  readonly error: EngramError | undefined;
}

/** @param onDone Called when the list shows the result. */
export function useAction(work: () => Promise<Done>, onDone?: () => void): Action {
  const isBusy = useSignal(false);
  const error = useSignal<EngramError>();
  const run = async (): Promise<void> => {
    if (isBusy.value) return;
    isBusy.value = true;
    error.value = undefined;
    done.value = undefined;
    try {
      const result = await work();
      void reload('spaces');
      void reload('projects');
      await reload('memories');
      onDone?.();
      done.value = result;
    } catch (thrown) {
      error.value = errorOf(thrown);
    }
    isBusy.value = false;
  };
  return { run: () => void run(), isBusy: isBusy.value, error: error.value };
}
