/** Dialogs stand apart from the list, so that no change of the list takes a question or a typed text away. */
import { signal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Action } from './actions.js';
import { Button, Problem } from './common.js';

/** The one that is open. */
export const dialog = signal<VNode>();

export function openDialog(content: VNode): void {
  dialog.value = content;
}

/** The browser returns the focus to where it was. */
export function closeDialog(): void {
  document.querySelector('dialog')?.close();
  dialog.value = undefined;
}

/** Escape closes it. While it is busy it stays, because nothing else would show a failure. */
export function Dialog({
  title,
  isBusy,
  children,
}: {
  readonly title: string;
  readonly isBusy: boolean;
  readonly children: ComponentChildren;
}) {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => element.current!.showModal(), []);
  return (
    <dialog
      ref={element}
      aria-labelledby="dialog-title"
      onCancel={(event) => (isBusy && event.cancelable ? event.preventDefault() : closeDialog())}
    >
      <h2 id="dialog-title">{title}</h2>
      {children}
    </dialog>
  );
}

/** Asks before something that cannot be undone. Neither a held Enter nor a double click says yes. */
export function Question({
  title,
  yes,
  no,
  isReady,
  action,
  children,
}: {
  readonly title: string;
  readonly yes: string;
  readonly no: string;
  /** Whether it shows what would go. */
  readonly isReady: boolean;
  readonly action: Action;
  readonly children: ComponentChildren;
}) {
  return (
    <Dialog title={title} isBusy={action.isBusy}>
      {children}
      <Problem error={action.error} />
      <p class="actions">
        <Button autofocus aria-disabled={action.isBusy} onClick={() => action.isBusy || closeDialog()}>
          {no}
        </Button>
        <Button
          class="danger"
          disabled={!isReady}
          aria-disabled={action.isBusy}
          onClick={({ detail: clicks }) => clicks > 1 || action.run()}
        >
          {yes}
        </Button>
      </p>
    </Dialog>
  );
}
