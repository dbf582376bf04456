/**
 * A kernel reaches only one memory, so each page of codes has areas for arguments and results: the first for the main thread, and
 * one for each thread that searches it. The system provides memory for those that are in use.
 */
export const scratchAreas = 16;

let own = 0;

export const ownScratchArea = (): number => own;

/** A thread calls it before it gets a page. No other thread may have the area until this one has ended. */
export function useScratchArea(area: number): void {
  own = area;
}
