/** JavaScript has no decorators of parameters, so this applies them as compiled TypeScript does. */
import { sessionStore } from '@engram/cluster/express-session';
import { Controller, HttpCode, Module, Post, Query, Session, ValidationPipe } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { IsString } from 'class-validator';
import sessions from 'express-session';
import { cluster, nextOrder } from './orders.cjs';

class OrderDto {
  user = 'nobody';
}
IsString()(OrderDto.prototype, 'user');

class Shop {
  login(session) {
    return (session.user = 'ann');
  }

  async orders(session, details) {
    if (!(details instanceof OrderDto)) throw new Error('the pipe has made no instance');
    const [orders, order] = [cluster.store('orders'), await cluster.lock('till', nextOrder)];
    details.user = session.user;
    await orders.set(`${order}`, details);
    return { ...(await orders.get(`${order}`)), order };
  }
}
for (const route of ['login', 'orders']) {
  const method = [Shop.prototype, route, Object.getOwnPropertyDescriptor(Shop.prototype, route)];
  Reflect.decorate([Post(route), HttpCode(200)], ...method);
  Session()(Shop.prototype, route, 0);
}
Query(new ValidationPipe({ transform: true, expectedType: OrderDto }))(Shop.prototype, 'orders', 1);
Controller('api')(Shop);

class App {
  onApplicationShutdown() {
    return cluster.close();
  }
}
Module({ controllers: [Shop] })(App);

const app = await NestFactory.create(App);
app.use(sessions({ secret: 'secret', resave: false, saveUninitialized: false, store: sessionStore(cluster) }));
await app.enableShutdownHooks().listen(process.env.PORT, '127.0.0.1');
