/** Turns the pages of a list that has a cursor. */
import { addressOf, choice, choose } from './address.js';
import { Button } from './common.js';

/** By the name of a page, the cursor of the page before. A cursor leads only forward, so a shared link leads back to the first. */
const previous = new Map<string, string>();

export function Pages({
  of,
  cursor,
  next,
  onTurn,
}: {
  /** What the pages have, in the plural. */
  readonly of: string;
  readonly cursor: 'after' | 'spaces_after';
  readonly next: string | undefined;
  readonly onTurn: () => void;
}) {
  const present = choice.value[cursor];
  if (present === '' && next === undefined) return null;
  const nameOfPage = (): string => (cursor === 'after' ? addressOf(choice.value) : choice.value[cursor]);
  const before = previous.get(nameOfPage());
  const turn = (to: string): void => {
    choose({ ...choice.value, [cursor]: to });
    if (to === next) previous.set(nameOfPage(), present);
    onTurn();
  };
  return (
    <p class="pages">
      {present !== '' && (
        <Button onClick={() => turn(before ?? '')}>
          ← {before === undefined ? 'First' : 'Previous'} {of}
        </Button>
      )}
      {next !== undefined && <Button onClick={() => turn(next)}>Next {of} →</Button>}
    </p>
  );
}
