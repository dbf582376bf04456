/** Asks for a key. */
import type { EngramError } from '@engram/client';
import { useState } from 'preact/hooks';
import { focused, Problem } from './common.js';
import { mistake } from './errors.js';
import { answers, needsKey } from './loading.js';
import { storedKey, storeKey } from './node.js';

/** A browser refuses to send a header with other characters. */
const keyPattern = /^[!-~]+$/;

export function KeyForm() {
  const [error, setError] = useState<EngramError>();
  const submit = (form: HTMLFormElement): void => {
    const key = String(new FormData(form).get('key')).trim();
    if (!keyPattern.test(key))
      return setError(mistake('This is not a key.', 'A key has no spaces and no accents. Copy it again.'));
    storeKey(key);
    answers.clear();
    needsKey.value = false;
    document.querySelector<HTMLElement>('header [aria-current]')!.focus();
  };
  return (
    <form class="key" onSubmit={(event) => (event.preventDefault(), submit(event.currentTarget))}>
      <h2>This node asks for a key</h2>
      <p class="soft">
        {storedKey() === undefined ? '' : 'It does not know the one that you gave. '}
        You see what the key may see. <code>engram keys create</code> makes one. It is forgotten when you close this
        tab.
      </p>
      <label>
        Key
        <input name="key" type="password" required autocomplete="off" placeholder="engram_…" ref={focused} />
      </label>
      <Problem error={error} />
      <button type="submit" class="primary">
        Go on
      </button>
    </form>
  );
}
