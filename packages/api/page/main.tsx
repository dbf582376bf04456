/** The page of a node: its memories, and the cluster that it belongs to. */
import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { LinkButton } from './common.js';
import { Cluster } from './cluster.js';
import { Memories } from './memories.js';
import { ask, hasToken, storedKey, storeKey, takeKey } from './node.js';
import { takeToken } from './playground.js';
import { useLoaded } from './state.js';

function Page() {
  const [changes, setChanges] = useState(0);
  const changeKey = (key?: string): void => (storeKey(key), setChanges(changes + 1));
  // A valid key may ask for this, or is told that it may not.
  const greeting = useLoaded((signal) => ask('/api/v1/spaces?limit=1', { signal }), [changes]);
  const needsKey = greeting.error?.code === 'unauthenticated';
  const isCluster = useHash() === '#cluster';
  return (
    <>
      <header>
        <h1>Engram</h1>
        <nav aria-label="Views">
          <a href="#" aria-current={isCluster ? undefined : 'page'}>
            Memories
          </a>
          <a href="#cluster" aria-current={isCluster ? 'page' : undefined}>
            Cluster
          </a>
        </nav>
        {storedKey() !== undefined && !needsKey && !hasToken() && (
          <LinkButton onClick={() => changeKey()}>Forget the key</LinkButton>
        )}
        {!hasToken() && <a href="/docs">API</a>}
      </header>
      <main>
        {needsKey ? (
          <KeyForm onKey={changeKey} />
        ) : isCluster ? (
          <Cluster key={`cluster ${changes}`} />
        ) : (
          <Memories key={`memories ${changes}`} />
        )}
      </main>
    </>
  );
}

/** The part of the address after `#`, which names the view. */
function useHash(): string {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    // Whoever opens an address with a token where this page is open already changes only this part.
    const follow = (): void => (takeToken() || takeKey() ? location.reload() : setHash(location.hash));
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return hash;
}

/** Asks for a key. */
function KeyForm({ onKey }: { readonly onKey: (key: string) => void }) {
  return (
    <form
      class="key"
      onSubmit={(event) => {
        event.preventDefault();
        onKey(String(new FormData(event.currentTarget).get('key')).trim());
      }}
    >
      <h2>This node asks for a key</h2>
      <p class="soft">
        {storedKey() === undefined ? '' : 'It does not know the one that you gave. '}
        You see what the key may see. <code>engram keys create</code> makes one. It is forgotten when you close this
        tab.
      </p>
      <label>
        Key
        <input name="key" type="password" required autocomplete="off" placeholder="engram_…" autofocus />
      </label>
      <button type="submit" class="primary">
        Go on
      </button>
    </form>
  );
}

takeToken();
takeKey();
render(<Page />, document.body);
