/** Small parts that several views have in common. */
import type { EngramError } from '@engram/client';
import type { ComponentChildren, ComponentProps, TargetedKeyboardEvent } from 'preact';
import type { Action } from './actions.js';
import { inWords } from './errors.js';
import type { Loaded } from './loading.js';

/** A button that submits no form. */
export const Button = (props: ComponentProps<'button'>) => <button type="button" {...props} />;

export const LinkButton = (props: ComponentProps<'button'>) => <Button class="link" {...props} />;

/** What went wrong, and what to do next. */
export function Problem({ error }: { readonly error: EngramError | undefined }) {
  if (error === undefined) return null;
  const { message, hint } = inWords(error);
  return (
    <div class="problem" role="alert">
      <p>{message}</p>
      <p class="soft">{hint}</p>
    </div>
  );
}

/** Shows an answer, and marks it if it is outdated. Without one, it says that it is pending or why it has failed. */
export function Shown<Answer>({
  loaded: { answer, error, isOutdated },
  children: show,
}: {
  readonly loaded: Loaded<Answer>;
  readonly children: (answer: Answer) => ComponentChildren;
}) {
  return (
    <>
      <Problem error={error} />
      {answer === undefined ? (
        !isOutdated && <p class="pending">Loading…</p>
      ) : (
        <div class={isOutdated ? 'outdated' : undefined}>
          {isOutdated && <p class="old">Outdated: this is from the last response.</p>}
          {show(answer)}
        </div>
      )}
    </>
  );
}

/** A form that runs an action, also at Ctrl+Enter. Its button is not disabled meanwhile, which would take the focus away. */
export function Form({
  label,
  action,
  submit,
  onCancel,
  children,
}: {
  readonly label: string;
  readonly action: Action;
  readonly submit: string;
  readonly onCancel: () => void;
  readonly children: ComponentChildren;
}) {
  const submitByKey = (event: TargetedKeyboardEvent<HTMLFormElement>): void => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) event.currentTarget.requestSubmit();
  };
  return (
    <form
      class="fields"
      aria-label={label}
      onSubmit={(event) => (event.preventDefault(), action.run())}
      onKeyDown={submitByKey}
    >
      {children}
      <Problem error={action.error} />
      <p class="actions">
        <button type="submit" class="primary" aria-disabled={action.isBusy}>
          {submit}
        </button>
        <Button onClick={onCancel}>Cancel</Button>
      </p>
    </form>
  );
}

/** A labelled field of one line. */
export function Field({
  label,
  note,
  onText,
  ...input
}: ComponentProps<'input'> & {
  readonly label: string;
  readonly note?: string;
  readonly onText: (text: string) => void;
}) {
  return (
    <label>
      {label} {note && <span class="soft">{note}</span>}
      <input autocomplete="off" {...input} onInput={(event) => onText(event.currentTarget.value)} />
    </label>
  );
}

const steps: readonly (readonly [unit: Intl.RelativeTimeFormatUnit, ms: number])[] = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
];
const weekMs = 604_800_000;
const relative = new Intl.RelativeTimeFormat('en');
const calendar = new Intl.DateTimeFormat('en', { dateStyle: 'medium' });

/** Within a week, how far it is from now. Otherwise its date. */
function wordsFor(ms: number): string {
  const agoMs = Date.now() - ms;
  if (Math.abs(agoMs) >= weekMs) return calendar.format(ms);
  const [unit, unitMs] = steps.find(([, length]) => Math.abs(agoMs) >= length) ?? [];
  return unit === undefined ? 'just now' : relative.format(-Math.round(agoMs / unitMs!), unit);
}

/** When something happened, as people say it. The exact time is its title. */
export function Moment({ ms }: { readonly ms: number }) {
  return (
    <time dateTime={new Date(ms).toISOString()} title={new Date(ms).toLocaleString()}>
      {wordsFor(ms)}
    </time>
  );
}

/** `1 memory`, `2 memories` */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}

export const memories = (count: number): string => counted(count, 'memory', 'memories');

/** Moves the focus to what has just appeared. */
export function focused(element: HTMLElement | null): void {
  element?.focus();
}
