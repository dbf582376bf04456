/** The field for a search. */
import { useEffect, useRef } from 'preact/hooks';
import { choice, choose } from './address.js';

/** Typing goes on for some moments before a search is worth it. */
const typingMs = 200;

export function SearchField({ typed, onType }: { readonly typed: string; readonly onType: (text: string) => void }) {
  const field = useRef<HTMLInputElement>(null);
  /** A search that is typed in one go takes one entry of the history. */
  const entry = useRef<'new' | 'same'>('new');
  const search = (): void => {
    if (typed.trim() === choice.value.q) return;
    choose({ q: typed.trim() }, entry.current);
    entry.current = document.activeElement === field.current ? 'same' : 'new';
  };
  const finish = (): void => {
    search();
    entry.current = 'new';
  };
  useEffect(() => {
    const timer = setTimeout(search, typingMs);
    return () => clearTimeout(timer);
  }, [typed]);
  useEffect(() => {
    const follow = (): void => {
      entry.current = 'new';
      onType(choice.value.q);
    };
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.ctrlKey || event.metaKey || isField(event.target)) return;
      event.preventDefault();
      field.current?.focus();
    };
    const ended = new AbortController();
    addEventListener('hashchange', follow, { signal: ended.signal });
    addEventListener('keydown', focus, { signal: ended.signal });
    return () => ended.abort();
  }, []);
  return (
    <input
      ref={field}
      type="search"
      aria-label="Search"
      aria-keyshortcuts="/"
      placeholder="Ask for a memory"
      autocomplete="off"
      value={typed}
      onInput={(event) => onType(event.currentTarget.value)}
      onKeyDown={({ key }) => key === 'Enter' && finish()}
      onBlur={finish}
    />
  );
}

function isField(target: EventTarget | null): boolean {
  return target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement;
}
