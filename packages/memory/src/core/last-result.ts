/** Remembers the result for the last text, because a recall of many spaces reads the same cue for each. Nobody may change a result. */
export function withLastResult<Result>(read: (text: string) => Result): (text: string) => Result {
  let last: { readonly text: string; readonly result: Result } | undefined;
  return (text) => {
    if (last?.text !== text) last = { text, result: read(text) };
    return last.result;
  };
}
