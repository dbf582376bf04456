/** Where the focus goes when the button that had it is gone. */
import type { Memory } from '@engram/client';
import type { RefObject } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { done } from './actions.js';
import { choice } from './address.js';
import { dialog } from './dialog.js';

/** The id of a memory's element. */
export const placeOf = ({ space, id }: Pick<Memory, 'space' | 'id'>): string => `${space}/${id}`;

/**
 * After an action, the focus goes to its memory, and otherwise to the list. Returns a function that gives it to the memory at a
 * position, once the list is loaded again.
 */
export function useFocusIn(list: RefObject<HTMLElement | null>, isLoaded: boolean): (position: number) => void {
  const wanted = useRef<number>(undefined);
  const hasAppeared = useRef(false);

  useEffect(() => {
    if (done.value === undefined) return;
    const { memory } = done.value;
    const element = memory && document.getElementById(placeOf(memory));
    (element ?? list.current!).focus();
  }, [done.value]);

  // A click on a tag takes the list away, with the button in it. The memory that has opened a dialog may go meanwhile.
  useEffect(() => {
    const isLost = hasAppeared.current && document.activeElement === document.body;
    if (isLost) list.current!.focus({ preventScroll: true });
    hasAppeared.current = true;
  }, [choice.value, dialog.value]);

  useEffect(() => {
    if (!isLoaded || wanted.current === undefined) return;
    const hits = [...list.current!.querySelectorAll<HTMLElement>('.hits > li')];
    if (document.activeElement === list.current) (hits[wanted.current] ?? hits.at(-1))?.focus();
    wanted.current = undefined;
  }, [isLoaded, choice.value]);

  return (position) => {
    wanted.current = position;
    list.current!.focus({ preventScroll: true });
  };
}
