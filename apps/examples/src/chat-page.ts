// The page of `chat.ts`.
export const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Chat</title>
<style>body { font: 1rem system-ui; max-width: 40rem; margin: 2rem auto }</style>
<p id="state" role="status"></p>
<form id="login" hidden><label>Name <input name="text" required></label> <button>Log in</button></form>
<form id="messages" hidden>
  <label>Message <input name="text" required autocomplete="off"></label>
  <button>Send</button> <button id="logout" type="button">Log out</button>
</form>
<p id="problem" role="alert"></p>
<ul id="log"></ul>
<script src="/socket.io/socket.io.js"></script>
<script type="module">
  const [state, login, messages, logout, problem, log] =
    ['state', 'login', 'messages', 'logout', 'problem', 'log'].map((id) => document.getElementById(id));
  const socket = io({ transports: ['websocket'] });
  socket.on('message', (from, text, id) => {
    // After a reconnect, a process that got the message later delivers it again.
    if (document.getElementById(id)) return;
    log.prepend(Object.assign(document.createElement('li'), { id, textContent: from + ': ' + text }));
  });
  for (const event of ['connect', 'connect_error', 'disconnect']) socket.on(event, show);

  let latest;
  async function show() {
    const asked = (latest = {});
    const response = await fetch('/me').catch(() => undefined);
    const me = response?.ok ? await response.json().catch(() => undefined) : undefined;
    if (asked !== latest) return;
    const isOut = response?.status === 401;
    state.textContent = isOut ? 'Logged out' : me && socket.connected ? me.user + ', through ' + me.process : 'Connecting…';
    if (me || isOut) [login.hidden, messages.hidden] = [!isOut, isOut];
    if (me && !socket.active) setTimeout(() => socket.connect(), 500);
    if (!me && !isOut) setTimeout(show, 500);
  }

  async function post(path, body) {
    const response = await fetch(path, { method: 'POST', body }).catch(() => undefined);
    problem.textContent = response?.ok ? '' : response?.status === 429 ? 'At most 20 messages a minute.' : 'That failed. Try again.';
    return response?.ok;
  }

  for (const form of [login, messages])
    form.onsubmit = async (event) => {
      event.preventDefault();
      if (!(await post('/' + form.id, form.text.value))) return;
      form.reset();
      // The handshake of a connection has the cookie of its time.
      if (form === login) socket.disconnect().connect();
    };
  logout.onclick = () => post('/logout').then(show);
</script>
</html>`;
