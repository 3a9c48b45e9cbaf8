"""Prepares the moto account for docs/install/aws.md, and checks what the module has created in it."""

import base64
import gzip
import json
import os
import re
import sys
from pathlib import Path

import boto3
import yaml

# Both differ from the example user data's, so that a missed replacement shows.
REGION, GROUP = "eu-north-1", "store-" + os.environ.get("PREFIX", "prod")


def client(service):
    return boto3.client(service, region_name=REGION, endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def expect(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def prepare():
    ec2 = client("ec2")
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    values = {
        "rtb-example": ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"],
        "ami-example": ec2.describe_images()["Images"][0]["ImageId"],
        "eu-central-1": REGION,
        "  source =": '  name   = "store"\n  source =',
    }
    for i, zone in enumerate("abc"):
        subnet = ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.0.{i}.0/24", AvailabilityZone=REGION + zone)
        values[f'subnet-{zone}"'] = subnet["Subnet"]["SubnetId"] + '"'
    main = Path("main.tf")
    for example, value in values.items():
        main.write_text(main.read_text().replace(example, value))


def group():
    return client("autoscaling").describe_auto_scaling_groups(AutoScalingGroupNames=[GROUP])["AutoScalingGroups"][0]


def target_group(path):
    groups = client("elbv2").describe_target_groups()["TargetGroups"]
    return next(g["TargetGroupArn"] for g in groups if g["HealthCheckPath"].startswith(path))


def user_data():
    versions = client("ec2").describe_launch_template_versions(LaunchTemplateName="store")["LaunchTemplateVersions"]
    return gzip.decompress(base64.b64decode(versions[0]["LaunchTemplateData"]["UserData"])).decode()


def check():
    g = group()
    expect((len(g["Instances"]), len(set(g["AvailabilityZones"])), g["HealthCheckType"]), (3, 3, "ELB"))
    expect(g["TargetGroupARNs"], [target_group("/keepz")])  # with /readyz, an outage would delete all disks
    hooks = client("autoscaling").describe_lifecycle_hooks(AutoScalingGroupName=GROUP)["LifecycleHooks"]
    expect(
        {h["LifecycleHookName"]: h["LifecycleTransition"].split("_")[-1] for h in hooks},
        {"netsy-join": "LAUNCHING", "netsy-leave": "TERMINATING"},
    )
    endpoints = client("ec2").describe_vpc_endpoints()["VpcEndpoints"]
    expect([(e["ServiceName"], len(e["RouteTableIds"])) for e in endpoints], [(f"com.amazonaws.{REGION}.s3", 1)])

    s3, iam = client("s3"), client("iam")
    for bucket, region, policy in ("my-bucket", REGION, "one-command"), ("my-copy", "eu-west-1", "backup-copy"):
        expect(s3.get_bucket_location(Bucket=bucket)["LocationConstraint"], region)
        expect(iam.get_role_policy(RoleName="store-node", PolicyName=policy)["PolicyDocument"], render(policy, bucket))
        expect(json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"]), render("bucket-policy", bucket))
        s3.delete_bucket_policy(Bucket=bucket)  # it requires TLS, which this moto doesn't serve

    text = user_data()
    allowed = [s["Action"] for s in iam.get_role_policy(RoleName="store-node", PolicyName="user-data")["PolicyDocument"]["Statement"]]
    script = next(f["content"] for f in yaml.safe_load(text)["write_files"] if f["path"].endswith("/lifecycle"))
    used = {"autoscaling:" + c.title().replace("-", "") for c in re.findall(r"aws autoscaling ([a-z-]+)", script)}
    expect({a for a in allowed if a.startswith("autoscaling:")}, used)
    assert text.startswith("#cloud-config\n")
    for example in "eu-central-1", "netsy-prod", "my-packages", "my-netsy-bucket":
        assert example not in text, f"the user data still has the example {example}"
    text += Path("terraform.tfstate").read_text()
    for key in Path("prod/master.key"), Path("prod/certs/ca.key"):
        for secret in base64.b64encode(key.read_bytes()).decode(), max(key.read_text().split(), key=len):
            assert secret not in text, f"{key} is in the state or the user data"


def render(policy, bucket):
    text = Path(f"deploy/iam/s3/{policy}.json").read_text()
    return json.loads(text.replace("${BUCKET}", bucket).replace("${PREFIX}", GROUP.removeprefix("store-") + "/"))


def write_user_data():
    """Writes the files and the script as cloud-init would."""
    config = yaml.safe_load(user_data())
    files = {f["path"]: f["content"] for f in config["write_files"]}
    files["/var/lib/cloud/data/instance-id"] = group()["Instances"][0]["InstanceId"]
    files["runcmd"] = "\n".join(config["runcmd"])
    for path, content in files.items():
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        Path(path).write_text(content)


def check_boot():
    instance = Path("/var/lib/cloud/data/instance-id").read_text()
    targets = client("elbv2").describe_target_health(TargetGroupArn=target_group("/readyz"))
    assert instance in [t["Target"]["Id"] for t in targets["TargetHealthDescriptions"]], f"{instance} is not in {targets}"
    hook = f"--region {REGION} --auto-scaling-group-name {GROUP} --lifecycle-hook-name netsy-join --instance-id {instance}"
    expect(Path("complete-lifecycle-action.log").read_text(), hook + " --lifecycle-action-result CONTINUE\n")
    expect(Path("/etc/netsy/master.key").stat().st_mode & 0o777, 0o600)


def check_released():
    expect(client("autoscaling").describe_lifecycle_hooks(AutoScalingGroupName=GROUP)["LifecycleHooks"], [])


def check_destroyed():
    expect(client("autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"], [])
    machines = [i for r in client("ec2").describe_instances()["Reservations"] for i in r["Instances"]]
    expect({i["State"]["Name"] for i in machines}, {"terminated"})
    client("s3").head_object(Bucket="my-bucket", Key="prod-2/cluster.json")


globals()[sys.argv[1].replace("-", "_")]()
