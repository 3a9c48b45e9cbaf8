# The endpoint is free. Without it, a NAT gateway bills every byte to and from the bucket.
resource "aws_vpc_endpoint" "s3" {
  count             = length(var.route_table_ids) > 0 ? 1 : 0
  vpc_id            = local.vpc_id
  vpc_endpoint_type = "Gateway"
  service_name      = "com.amazonaws.${local.region}.s3"
  route_table_ids   = var.route_table_ids
}

resource "aws_security_group" "balancer" {
  name   = "${var.name}-balancer"
  vpc_id = local.vpc_id

  ingress {
    protocol    = "tcp"
    from_port   = 2379
    to_port     = 2379
    cidr_blocks = distinct(concat(var.client_cidrs, var.admin_cidrs))
  }

  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = data.aws_subnet.nodes[*].cidr_block
  }
}

resource "aws_security_group" "node" {
  name   = "${var.name}-node"
  vpc_id = local.vpc_id

  dynamic "ingress" {
    for_each = concat([2378, 2379, 2381, 8080, 8443], var.ssh_key_name == null ? [] : [22])
    content {
      protocol        = "tcp"
      from_port       = ingress.value
      to_port         = ingress.value
      cidr_blocks     = var.admin_cidrs
      self            = contains([2378, 2381, 8443], ingress.value)
      security_groups = contains([2379, 8080], ingress.value) ? [aws_security_group.balancer.id] : []
    }
  }

  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_lb" "this" {
  name                             = var.name
  load_balancer_type               = "network"
  internal                         = true
  subnets                          = var.subnet_ids
  security_groups                  = [aws_security_group.balancer.id]
  enable_cross_zone_load_balancing = true # a zone has only one node

  lifecycle {
    precondition {
      condition     = length(var.subnet_ids) == 3 && length(toset(data.aws_subnet.nodes[*].availability_zone)) == 3
      error_message = "subnet_ids must name one subnet in each of three zones."
    }
  }
}

# Never attach this target group to the auto-scaling group, which replaces a machine that fails the check of any
# attached target group: without a Primary, /readyz fails on all machines. They register themselves instead.
resource "aws_lb_target_group" "clients" {
  name     = "${var.name}-clients"
  vpc_id   = local.vpc_id
  protocol = "TCP" # the nodes terminate TLS, and check the clients' certificates
  port     = 2379

  # With the client's own address, connections through different zones can collide at one node.
  preserve_client_ip = false

  health_check {
    protocol            = "HTTP"
    port                = 8080
    path                = "/readyz?exclude=storage_away&require=fit"
    interval            = 5
    timeout             = 3
    healthy_threshold   = 2
    unhealthy_threshold = 2
  }

  target_health_state {
    enable_unhealthy_connection_termination = true
  }
}

resource "aws_lb_target_group" "keepz" {
  name                 = "${var.name}-keepz"
  vpc_id               = local.vpc_id
  protocol             = "TCP"
  port                 = 8080
  deregistration_delay = 0 # it carries no traffic

  health_check {
    protocol            = "HTTP"
    path                = "/keepz"
    interval            = 30
    healthy_threshold   = 2
    unhealthy_threshold = 5 # longer than a reboot
  }
}

# AWS checks a target group only while a listener uses it. The security group blocks the listener for /keepz.
resource "aws_lb_listener" "this" {
  for_each          = { 2379 = aws_lb_target_group.clients.arn, 8080 = aws_lb_target_group.keepz.arn }
  load_balancer_arn = aws_lb.this.arn
  protocol          = "TCP"
  port              = each.key

  default_action {
    type             = "forward"
    target_group_arn = each.value
  }
}

resource "aws_route53_zone" "this" {
  name = var.dns_name

  vpc {
    vpc_id = local.vpc_id
  }
}

resource "aws_route53_record" "this" {
  zone_id = aws_route53_zone.this.zone_id
  name    = var.dns_name
  type    = "A"

  alias {
    name                   = aws_lb.this.dns_name
    zone_id                = aws_lb.this.zone_id
    evaluate_target_health = false
  }
}
