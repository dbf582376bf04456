/** Small parts that several views have in common. */
import type { EngramError } from '@engram/client';
import type { ComponentProps } from 'preact';

/** A button that submits no form. */
export const Button = (props: ComponentProps<'button'>) => <button type="button" {...props} />;

export const LinkButton = (props: ComponentProps<'button'>) => <Button class="link" {...props} />;

/** What went wrong, and what to do next. */
export function Problem({ error }: { readonly error: EngramError | undefined }) {
  return (
    error && (
      <div class="problem" role="alert">
        <p>{sentence(error.message)}</p>
        <p class="soft">{error.hint}</p>
      </div>
    )
  );
}

/** Messages of the server begin with a small letter and have no period. */
export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? '' : '.');
}

const steps: readonly (readonly [unit: Intl.RelativeTimeFormatUnit, ms: number])[] = [
  ['year', 31_557_600_000],
  ['month', 2_629_800_000],
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
];
const relative = new Intl.RelativeTimeFormat('en', { numeric: 'auto' });

/** When something happened, as people say it. The exact time is its title. */
export function Moment({ ms }: { readonly ms: number }) {
  const agoMs = Date.now() - ms;
  const [unit, unitMs] = steps.find(([, length]) => Math.abs(agoMs) >= length) ?? [];
  const words = unit === undefined ? 'just now' : relative.format(-Math.round(agoMs / unitMs!), unit);
  return (
    <time dateTime={new Date(ms).toISOString()} title={new Date(ms).toLocaleString()}>
      {words}
    </time>
  );
}

/** `1 memory`, `2 memories` */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}

/** Moves the focus to what has just appeared in place of the element that had it. */
export function focused(element: HTMLElement | null): void {
  element?.focus();
}
