# Keeps Prefect's data in PostgreSQL. Put POSTGRES_PASSWORD into the project's .env, and run:
# docker compose --env-file .env -f docker/compose.yaml -f docker/compose.postgres.yaml up
services:
  vid2vid: &with-postgres
    environment:
      PREFECT_SERVER_DATABASE_CONNECTION_URL: postgresql+asyncpg://vid2vid@postgres/vid2vid
      # In the URL, special characters would need escaping.
      PGPASSWORD: &password ${POSTGRES_PASSWORD:?set it in .env, and pass --env-file .env}
    depends_on:
      postgres: {condition: service_healthy}
  gpu: *with-postgres
  postgres:  # publishes no port
    image: postgres:15
    environment:
      POSTGRES_USER: vid2vid
      POSTGRES_PASSWORD: *password
    volumes: ["database:/var/lib/postgresql/data"]
    restart: unless-stopped
    healthcheck:
      # Over TCP, because the temporary server of the first start already answers on the socket.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, vid2vid]
      interval: 5s
      start_period: 1m
volumes:
  database:
