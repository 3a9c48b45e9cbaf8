variable "bucket" {
  description = "Name of the bucket to create."
  type        = string
}

variable "subnet_ids" {
  description = "Private subnets in three zones, with a route to AWS's APIs."
  type        = list(string)
}

variable "route_table_ids" {
  description = "The subnets' route tables, which get a gateway endpoint for S3. Use [] if they already have one."
  type        = list(string)
}

variable "client_cidrs" {
  description = "Networks that may connect to the client address."
  type        = list(string)
}

variable "admin_cidrs" {
  description = "Networks of netsyctl and Prometheus, which connect to the machines directly."
  type        = list(string)
}

variable "dns_name" {
  description = "Host name of the client address, which the server certificate must cover. It gets a private zone."
  type        = string
}

variable "image_id" {
  description = "A Debian or Ubuntu image with cloud-init, curl and the AWS CLI."
  type        = string
}

variable "backup" {
  description = "A second bucket to create, in which the nodes keep a copy."
  type        = object({ bucket = string, region = string })
  default     = null
}

variable "name" {
  description = "Name of the resources, unique in the account."
  type        = string
  default     = "netsy"

  validation {
    condition     = can(regex("^[a-z]([a-z0-9-]{0,22}[a-z0-9])?$", var.name))
    error_message = "Use at most 24 lowercase letters, digits and inner hyphens."
  }
}

variable "prefix" {
  description = "The cluster's prefix in both buckets. Changing it stops all machines, and starts new ones on that prefix."
  type        = string
  default     = "prod"

  validation {
    condition     = can(regex("^[a-z0-9-]{1,63}$", var.prefix))
    error_message = "Use at most 63 lowercase letters, digits and hyphens."
  }
}

variable "machines" {
  description = "Number of machines. Begin with 0 to import or restore data first."
  type        = number
  default     = 3

  validation {
    condition     = contains([0, 3, 5], var.machines)
    error_message = "Use 3 or 5 machines, or 0."
  }
}

variable "instance_type" {
  description = "Type of the machines. Its architecture must match the image and the package."
  type        = string
  default     = "m7i.large"
}

variable "disk_gib" {
  description = "Size of each machine's disk."
  type        = number
  default     = 30
}

variable "ssh_key_name" {
  description = "An EC2 key pair. If set, port 22 is open to admin_cidrs."
  type        = string
  default     = null
}

variable "environment" {
  description = "Additional variables for /etc/netsy/node.env. They are visible in the user data."
  type        = map(string)
  default     = {}
}

variable "folder" {
  description = "The folder of netsyctl setup. The machines get its master key and its CA, and issue their own certificates. Their other settings come from this module."
  type        = string
  default     = null
}

variable "files" {
  description = "Paths of the local files that the machines get. With a folder, only package and config count."
  type = object({
    package     = optional(string, "netsy.deb")
    master_key  = optional(string, "master.key")
    ca_cert     = optional(string, "certs/ca.crt")
    server_cert = optional(string, "certs/server.crt")
    server_key  = optional(string, "certs/server.key")
    config      = optional(string) # a cluster file
  })
  default = {}
}
