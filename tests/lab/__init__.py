"""A real message bus on loopback: RabbitMQ with STOMP, and one MCollective daemon per node."""
