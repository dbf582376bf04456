// A chat with logins, a rate limit and a job that announces the time. Any process serves any request, without sticky sessions.
import { createServer } from 'node:http';
import type { Cluster } from '@engram/cluster';
import { rateLimitStore } from '@engram/cluster/express-rate-limit';
import { sessionStore } from '@engram/cluster/express-session';
import { schedule } from '@engram/cluster/schedule';
import { socketIoAdapter } from '@engram/cluster/socket.io';
import express, { type Request, type RequestHandler } from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { Server } from 'socket.io';
import { page } from './chat-page.js';

declare module 'express-session' {
  interface SessionData {
    user: string;
  }
}

type Settings = { name: string; secret: string; announce: string };

export function startChat(cluster: Cluster, { name, secret, announce }: Settings) {
  const app = express();
  const server = createServer(app);
  const io = new Server(server, { adapter: socketIoAdapter(cluster), transports: ['websocket'] });
  const sessions = session({
    secret,
    store: sessionStore(cluster),
    resave: false,
    saveUninitialized: false,
    cookie: { sameSite: 'strict' },
  });
  const limit = rateLimit({
    limit: 20,
    windowMs: 60_000,
    store: rateLimitStore(cluster, 'messages', { durable: true }),
    keyGenerator: ({ session }) => session.user!,
  });
  const say = (from: string, text: string) => io.emit('message', from, text, crypto.randomUUID());
  schedule(cluster, 'announce', announce, ({ tick }) => say(name, `It is ${tick.toISOString()}.`));

  const loggedIn: RequestHandler = ({ session }, response, next) => (session.user ? next() : response.sendStatus(401));
  const hasText: RequestHandler = ({ body }, response, next) => (body?.trim() ? next() : response.sendStatus(400));
  app.get('/', (_request, response) => response.send(page));
  app.use(sessions, express.text({ limit: '1kb' }));
  app.get('/me', loggedIn, ({ session }, response) => response.json({ user: session.user, process: name }));
  // A real service would check a password here.
  app.post('/login', hasText, (request, response, next) =>
    request.session.regenerate((error) => {
      if (error) return next(error);
      request.session.user = request.body.trim();
      response.sendStatus(200);
    }),
  );
  app.post('/logout', ({ session }, response, next) =>
    session.destroy((error) => {
      if (error) return next(error);
      io.in(session.id).disconnectSockets();
      response.sendStatus(200);
    }),
  );
  app.post('/messages', loggedIn, hasText, limit, ({ session, body }, response) => {
    say(session.user!, body);
    response.sendStatus(200);
  });

  io.engine.use(sessions);
  io.on('connection', (socket) => {
    const { session } = socket.request as Request;
    // A logout finds the socket by this room. One that came just before is found by the reload.
    void socket.join(session.id);
    session.reload((error) => (error ? socket.disconnect() : undefined));
  });
  io.use((socket, next) => next((socket.request as Request).session.user ? undefined : new Error('Log in first.')));

  return { app, server, io };
}
